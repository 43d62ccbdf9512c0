import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Commits one transaction after the other with each producer, and prints the number of transactions of each second. A
 * transaction contains 100 records of 100 bytes in three partitions, and an offset of a consumer group:
 * java TransactionLoad BROKERS TOPIC PRODUCERS SECONDS
 */
public class TransactionLoad {
    public static void main(String[] args) throws Exception {
        var committed = new AtomicLong();
        List<Thread> producers = new ArrayList<>();
        for (int number = 0; number < Integer.parseInt(args[2]); number += 1) {
            var name = args[1] + "-" + number;
            var producer = new Thread(() -> commitAll(args[0], args[1], name, committed));
            producer.setDaemon(true);
            producer.start();
            producers.add(producer);
        }
        // A new cluster first creates its internal topics, which can take many seconds.
        while (committed.get() == 0 && producers.stream().allMatch(Thread::isAlive)) Thread.sleep(100);
        for (int second = 0; second < Integer.parseInt(args[3]); second += 1) {
            long before = committed.get();
            long startedNs = System.nanoTime();
            Thread.sleep(1000);
            double seconds = (System.nanoTime() - startedNs) / 1e9;
            System.out.println((committed.get() - before) / seconds + " transactions/sec");
            if (!producers.stream().allMatch(Thread::isAlive)) throw new IllegalStateException("a producer has ended");
        }
    }

    @SuppressWarnings("removal")
    private static void commitAll(String brokers, String topic, String name, AtomicLong committed) {
        // Kafka rejects the offsets while the previous transaction is ending. With the default backoff of 100 ms, the
        // program would mostly measure this backoff.
        Map<String, Object> settings =
                Map.of("bootstrap.servers", brokers, "transactional.id", name, "retry.backoff.ms", 5);
        var bytes = new ByteArraySerializer();
        var producer = new KafkaProducer<>(settings, bytes, bytes);
        var value = new byte[100];
        producer.initTransactions();
        for (long offset = 1; ; offset += 1) {
            producer.beginTransaction();
            for (int at = 0; at < 100; at += 1) producer.send(new ProducerRecord<>(topic, at % 3, null, value));
            var offsets = Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(offset));
            producer.sendOffsetsToTransaction(offsets, new ConsumerGroupMetadata(name));
            producer.commitTransaction();
            committed.incrementAndGet();
        }
    }
}
