"""A Python client that uses only code generated from proto/. It writes and reads records with two gRPC services.

    python client.py HOST:PORT

RecordService transfers single records as text. LogService transfers batches in Kafka's RecordBatch v2 format. The encoder
and the decoder in this file do not support compression or headers. `make python` starts a node and runs this client.
"""
import struct
import sys
import time

import grpc

from odradek.v1 import error_pb2, log_service_pb2 as log, metadata_service_pb2 as metadata
from odradek.v1 import record_service_pb2 as record_service, topic_service_pb2 as topics
from odradek.v1 import log_service_pb2_grpc, metadata_service_pb2_grpc, record_service_pb2_grpc, topic_service_pb2_grpc

TOPIC = "from-python"
TIMEOUT_S = 10
# Base offset, length, leader epoch, magic and checksum.
HEADER_PREFIX = struct.Struct(">qiibI")
# Attributes, last offset delta, base and maximum timestamp, producer id and epoch, base sequence and record count.
CHECKSUMMED_HEADER = struct.Struct(">hiqqqhii")


def crc32c_table():
    for byte in range(256):
        for _ in range(8):
            byte = byte >> 1 ^ (0x82F63B78 if byte & 1 else 0)
        yield byte


CRC32C = list(crc32c_table())


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc = CRC32C[(crc ^ byte) & 0xFF] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def varint(value):
    rest, written = value << 1 ^ value >> 63, bytearray()
    while rest > 0x7F:
        written.append(rest & 0x7F | 0x80)
        rest >>= 7
    return bytes(written) + bytes([rest])


def read_varint(data, at):
    zigzag = shift = 0
    while True:
        byte = data[at]
        zigzag |= (byte & 0x7F) << shift
        at, shift = at + 1, shift + 7
        if byte < 0x80:
            return zigzag >> 1 ^ -(zigzag & 1), at


def encode_batch(values):
    now = int(time.time() * 1000)
    records = b""
    for delta, value in enumerate(values):
        body = b"\0" + varint(0) + varint(delta) + varint(-1) + varint(len(value)) + value + varint(0)
        records += varint(len(body)) + body
    # The batch has no producer id, so a retry would write duplicates.
    rest = CHECKSUMMED_HEADER.pack(0, len(values) - 1, now, now, -1, -1, -1, len(values)) + records
    return HEADER_PREFIX.pack(0, len(rest) + 9, -1, 2, crc32c(rest)) + rest


def decode_batches(data):
    at = 0
    while at < len(data):
        offset, length, _, _, checksum = HEADER_PREFIX.unpack_from(data, at)
        batch, at = data[at + HEADER_PREFIX.size : at + length + 12], at + length + 12
        assert crc32c(batch) == checksum, "the checksum of the batch matches"
        position = CHECKSUMMED_HEADER.size
        for _ in range(CHECKSUMMED_HEADER.unpack_from(batch)[-1]):
            length, position = read_varint(batch, position)
            end = position + length
            _, position = read_varint(batch, position + 1)
            delta, position = read_varint(batch, position)
            key_length, position = read_varint(batch, position)
            value_length, position = read_varint(batch, position + max(0, key_length))
            yield offset + delta, batch[position : position + value_length]
            position = end


def checked(result):
    if result.error != error_pb2.ERROR_CODE_UNSPECIFIED:
        raise RuntimeError(result.message)
    return result


def use_record_service(channel):
    stub = record_service_pb2_grpc.RecordServiceStub(channel)
    records = [record_service.PublishRecord(key="ada", text=text) for text in ("hello", "world")]
    sent = stub.Publish(record_service.PublishRequest(topic=TOPIC, records=records), timeout=TIMEOUT_S)
    offsets = [checked(each).offset for each in sent.records]
    responses = stub.Read(record_service.ReadRequest(topic=TOPIC), timeout=TIMEOUT_S)
    return offsets, [(each.offset, each.text) for response in responses for each in response.records]


def use_log_service(node, values):
    """Writes to the leader. Other brokers reject the batch, and their error contains the leader."""
    request = metadata.GetMetadataRequest(topics=[TOPIC])
    cluster = metadata_service_pb2_grpc.MetadataServiceStub(node).GetMetadata(request, timeout=TIMEOUT_S)
    [topic] = cluster.topics
    leader = next(each.endpoint for each in cluster.brokers if each.broker_id == topic.partitions[0].leader_id)
    with grpc.insecure_channel(leader) as channel:
        stub = log_service_pb2_grpc.LogServiceStub(channel)
        partition = {"topic_id": topic.topic_id, "partition": 0}
        batch = log.PartitionBatch(batch=encode_batch(values), **partition)
        written = stub.Produce(log.ProduceRequest(partitions=[batch]), timeout=TIMEOUT_S)
        first = checked(written.results[0]).base_offset
        wanted = log.FetchPartition(offset=first, **partition)
        read = stub.Fetch(log.FetchRequest(max_wait_ms=1000, partitions=[wanted]), timeout=TIMEOUT_S)
        return first, list(decode_batches(checked(read.results[0]).batches))


def main(endpoint):
    with grpc.insecure_channel(endpoint) as node:
        new = topics.CreateTopicRequest(topic=topics.TopicSpec(name=TOPIC), if_not_exists=True)
        topic_service_pb2_grpc.TopicServiceStub(node).CreateTopic(new, timeout=TIMEOUT_S)
        offsets, read = use_record_service(node)
        assert read[-2:] == list(zip(offsets, ["hello", "world"])), read
        print(f"RecordService: {read[-2:]}")
        values = [b"in", b"batches", "ü".encode()]
        first, fetched = use_log_service(node, values)
        assert fetched == list(enumerate(values, first)), fetched
        print(f"LogService: {fetched}")


if __name__ == "__main__":
    main(sys.argv[1])
