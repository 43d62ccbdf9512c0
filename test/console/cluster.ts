/**
 * A cluster in which each process is a voter and a broker.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { mapConcurrently } from '../../src/api/group/lag.ts';
import { freeQuorumPort, type ProcessFixture, type ServingNode } from '../e2e/node-process.ts';

/** These errors occur during an election, and when an overloaded machine delays the heartbeats of a broker. */
const temporaryErrors = /"(?:unavailable|deadline_exceeded|NOT_COORDINATOR|INVALID_REPLICATION_FACTOR)"/;

export class Cluster {
  /** URL of the console of node 1. */
  readonly address: string;
  readonly #fixture: ProcessFixture;
  readonly #port: number;
  readonly #nodeIds: readonly number[];
  readonly #folders: readonly string[];
  /** The node with the id 1 is the first element. */
  nodes: readonly ServingNode[] = [];

  private constructor(fixture: ProcessFixture, port: number, nodeCount: number) {
    this.#fixture = fixture;
    this.#port = port;
    this.#nodeIds = Array.from({ length: nodeCount }, (_, at) => at + 1);
    this.#folders = this.#nodeIds.map(() => fixture.folder());
    this.address = `http://127.0.0.1:${port + 200}/`;
  }

  static async start(fixture: ProcessFixture, nodeCount: number): Promise<Cluster> {
    const cluster = new Cluster(fixture, await freeQuorumPort(nodeCount), nodeCount);
    cluster.nodes = await Promise.all(cluster.#nodeIds.map((id) => cluster.#serve(id)));
    return cluster;
  }

  #serve(id: number): Promise<ServingNode> {
    const peer = (node: number): string => `127.0.0.1:${this.#port + node + 99}`;
    return this.#fixture.serve(this.#folders[id - 1] ?? '', [
      `node.id=${id}`,
      'node.roles=quorum,broker',
      `api.listen=127.0.0.1:${this.#port + id - 1}`,
      `peer.listen=${peer(id)}`,
      `quorum.voters=${this.#nodeIds.map((voter) => `${voter}@${peer(voter)}`).join(',')}`,
    ]);
  }

  async restart(id: number): Promise<void> {
    const restarted = await this.#serve(id);
    this.nodes = this.nodes.map((node, at) => (at === id - 1 ? restarted : node));
  }

  async call<Response>(method: string, request: object): Promise<Response> {
    const headers = { 'content-type': 'application/json' };
    const url = `${this.address}odradek.v1.${method}`;
    for (;;) {
      const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(request) });
      if (response.ok) return (await response.json()) as Response;
      const text = await response.text();
      if (!temporaryErrors.test(text)) throw new Error(`${method}: ${text}`);
      await pause(100);
    }
  }

  async waitForBrokers(): Promise<void> {
    for (;;) {
      const { brokers = [] } = await this.call<{ brokers?: { state: string }[] }>('ClusterService/ListBrokers', {});
      if (brokers.filter(({ state }) => state === 'BROKER_STATE_ACTIVE').length === this.#nodeIds.length) return;
      await pause(100);
    }
  }

  /** Creates the topics `topic-0`, `topic-1` and so on. Each group commits the offset 0 for one of these topics. */
  async fill(topicCount: number, groupCount: number): Promise<void> {
    const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
    await mapConcurrently(numbers(topicCount), (at) =>
      this.call('TopicService/CreateTopic', {
        topic: { name: `topic-${at}`, partitionCount: 1, replicationFactor: this.#nodeIds.length },
        // The first attempt can succeed although its response is an error.
        ifNotExists: true,
      }),
    );
    await mapConcurrently(numbers(groupCount), (at) => {
      const offsets = [{ topic: `topic-${at % topicCount}`, partition: 0, offset: 0 }];
      return this.call('GroupService/CommitOffsets', { group: `group-${at}`, offsets });
    });
  }

  async leader(): Promise<number> {
    return (await this.call<{ leaderId: number }>('QuorumService/GetQuorum', {})).leaderId;
  }
}
