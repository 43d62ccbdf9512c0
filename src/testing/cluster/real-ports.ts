/**
 * Opens real ports of this machine for a test cluster, so that other programs, such as grpcurl and Kafka clients, can
 * use the cluster. Clients in this process still use the simulated network.
 */
import { listenerLimitsDefault } from '../../adapters/grpc/options.ts';
import { grpcNetwork } from '../../adapters/grpc/network.ts';
import { silentLog, throwOutside } from '../../adapters/client-network.ts';
import {
  streamLimitsDefault,
  type Listener,
  type Network,
  type StreamAcceptor,
  type StreamHandlers,
} from '../../ports/stream.ts';
import type { SimulatedProcess } from '../../simulation/process.ts';

export class RealPorts {
  readonly #network = grpcNetwork({
    limits: streamLimitsDefault,
    listenerLimits: listenerLimitsDefault,
    eventLog: silentLog,
    onFatal: throwOutside,
    listenerTls: undefined,
    channelTls: undefined,
    insecureNetworkAllowed: false,
  });
  /**
   * Maps each endpoint of the simulated network to the endpoint with the real port. After a restart, a node gets the
   * same port as before.
   */
  readonly #real = new Map<string, string>();
  /** The keys are endpoints of the simulated network. */
  readonly #listeners = new Map<string, { readonly machine: SimulatedProcess; readonly listener: Listener }>();

  /**
   * Wraps the simulated network `inner`, so that listeners get a real port in addition to their simulated endpoint.
   * `api` is the API endpoint of the node. If `api` is undefined, only Kafka listeners get a real port.
   */
  networkOf(machine: SimulatedProcess | undefined, inner: Network, api?: string): Network {
    const opened = async (listener: Listener, endpoint: string, open: OpenListener): Promise<Listener> =>
      machine === undefined
        ? listener
        : {
            endpoint: await this.#open(machine, endpoint, open),
            close: (graceMs) => listener.close(graceMs),
          };
    return {
      channel: (endpoint) => inner.channel(this.#innerEndpoint(endpoint)),
      listen: async (options) => {
        const listener = await inner.listen(options);
        if (options.endpoint !== api) return listener;
        return opened(listener, options.endpoint, (endpoint, on) =>
          this.#network.listen({
            endpoint,
            methods: new Map([...options.methods].map(([method, accept]) => [method, acceptedBy(on, accept)])),
          }),
        );
      },
      listenFrames: async ({ endpoint: own, accept }) =>
        opened(await inner.listenFrames({ endpoint: own, accept }), own, (endpoint, on) =>
          this.#network.listenFrames({ endpoint, accept: acceptedBy(on, accept) }),
        ),
    };
  }

  async closeOf(machine: SimulatedProcess): Promise<void> {
    const ended = [...this.#listeners].filter(([, open]) => open.machine === machine);
    for (const [inner] of ended) this.#listeners.delete(inner);
    await Promise.all(ended.map(([, { listener }]) => listener.close(0)));
  }

  async close(): Promise<void> {
    await Promise.all([...this.#listeners.values()].map(({ machine }) => this.closeOf(machine)));
  }

  #innerEndpoint(endpoint: string): string {
    for (const [inner, real] of this.#real) if (real === endpoint) return inner;
    return endpoint;
  }

  async #open(machine: SimulatedProcess, inner: string, open: OpenListener): Promise<string> {
    // The listener from the previous run of the process may still be open, so the code closes it.
    const previous = this.#listeners.get(inner);
    this.#listeners.delete(inner);
    await previous?.listener.close(0);
    const listener = await open(this.#real.get(inner) ?? '127.0.0.1:0', machine);
    this.#listeners.set(inner, { machine, listener });
    this.#real.set(inner, listener.endpoint);
    return listener.endpoint;
  }
}

type OpenListener = (endpoint: string, machine: SimulatedProcess) => Promise<Listener>;

/**
 * Passes the events of a real stream to a simulated process. The events wait while the process is paused, and are
 * ignored after the process has ended.
 */
function acceptedBy(machine: SimulatedProcess, accept: StreamAcceptor): StreamAcceptor {
  return (incoming, stream) => {
    let handlers: StreamHandlers | undefined;
    machine.run(() => {
      handlers = accept(incoming, stream);
    });
    const dispatch = (notify: (target: StreamHandlers) => void): void =>
      machine.run(() => {
        if (handlers !== undefined) notify(handlers);
      });
    return {
      onMessage: (ownedMessage) => dispatch((target) => target.onMessage(ownedMessage)),
      onCredit: () => dispatch((target) => target.onCredit()),
      onEnd: () => dispatch((target) => target.onEnd()),
      onClose: (status) => dispatch((target) => target.onClose(status)),
    };
  };
}
