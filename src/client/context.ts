/**
 * The objects that are shared by the producers, consumers and admin calls of one client.
 */
import type { EventLog } from '../ports/event-log.ts';
import type { Clock } from '../ports/clock.ts';
import type { Random } from '../ports/random.ts';
import type { Network } from '../ports/stream.ts';
import type { ClusterCalls, ClusterCallsContext } from './cluster-calls.ts';
import type { MetadataWatcher } from './metadata-watch.ts';
import type { Telemetry } from './telemetry.ts';

export interface ClientPorts {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Pick<Network, 'channel'>;
  readonly eventLog: EventLog;
}

export interface CloseOptions {
  /**
   * Maximum time for which `close` waits for the operations in progress. Operations that are not finished after this
   * time fail.
   */
  readonly timeoutMs?: number;
}

/** A producer, a consumer or another object that the client closes when the program closes the client. */
export interface ClientMember {
  close(options?: CloseOptions): Promise<void>;
}

export interface ClientContext extends ClientPorts, ClusterCallsContext {
  readonly rack: string | undefined;
  readonly metadata: MetadataWatcher;
  readonly caller: ClusterCalls;
  readonly members: Set<ClientMember>;
  readonly telemetry: Telemetry | undefined;
}
