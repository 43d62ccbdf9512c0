/**
 * Creates hosts in separate network namespaces. The namespace of this program is the router of the hosts, and it can
 * drop packets between them. The namespaces are isolated from the machine and end with their processes. The hosts need
 * Linux, iproute2 and root.
 */
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { assert } from '../../src/base/assert.ts';
import type { Random } from '../../src/ports/random.ts';
import { enterNamespace, isInNamespace } from './linux-namespace.ts';

const subnet = '10.77';
/** Median delays of the network in milliseconds, used in turn. */
const losingMs = 10;
const carryingMs = 60;
/** Limits the rate in both directions. The network drops packets that would wait longer than the last value. */
const slowLine = ['tbf', 'rate', '4mbit', 'burst', '8kb', 'latency', '300ms'];

/** Moves this program into its own network namespace. */
export function enterOwnNetwork(): void {
  enterNamespace('net');
  ip('link', 'set', 'lo', 'up');
  writeFileSync('/proc/sys/net/ipv4/ip_forward', '1');
}

export interface LinkFailure {
  readonly from: NetworkHost;
  readonly to: NetworkHost;
}

export class NetworkHost {
  readonly address: string;
  readonly #keeper: ChildProcess;
  /** The network device of the host in the namespace of the router. */
  readonly #device: string;

  /** `number` is a different number for each host, from 1 on. */
  constructor(number: number) {
    assert(isInNamespace('net'), 'hosts are created in a separate network namespace');
    this.address = `${subnet}.${number}.2`;
    // The process keeps the namespace until its input ends, which happens when this program ends.
    this.#keeper = spawn('unshare', ['--net', 'cat'], { stdio: ['pipe', 'ignore', 'inherit'] });
    this.#device = `host${number}`;
    const [ours, gateway] = [this.#device, `${subnet}.${number}.1`];
    this.#untilApart();
    ip('link', 'add', ours, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', String(this.#keeper.pid));
    ip('address', 'add', `${gateway}/24`, 'dev', ours);
    ip('link', 'set', ours, 'up');
    for (const words of [
      ['link', 'set', 'lo', 'up'],
      ['address', 'add', `${this.address}/24`, 'dev', 'eth0'],
      ['link', 'set', 'eth0', 'up'],
      ['route', 'add', 'default', 'via', gateway],
    ])
      execFileSync('nsenter', [...this.#inside, 'ip', ...words]);
  }

  /** Returns the command that runs a program on this host. */
  commandOf(words: readonly string[]): readonly string[] {
    return ['nsenter', ...this.#inside, ...words];
  }

  /** Delays all packets from and to the host. */
  slowDown(): void {
    execFileSync('tc', ['qdisc', 'add', 'dev', this.#device, 'root', ...slowLine]);
    execFileSync('nsenter', [...this.#inside, 'tc', 'qdisc', 'add', 'dev', 'eth0', 'root', ...slowLine]);
  }

  speedUp(): void {
    execFileSync('tc', ['qdisc', 'delete', 'dev', this.#device, 'root']);
    execFileSync('nsenter', [...this.#inside, 'tc', 'qdisc', 'delete', 'dev', 'eth0', 'root']);
  }

  end(): void {
    this.#keeper.stdin?.end();
  }

  get #inside(): readonly string[] {
    return [`--net=/proc/${this.#keeper.pid}/ns/net`];
  }

  #untilApart(): void {
    const own = execFileSync('readlink', ['/proc/self/ns/net'], { encoding: 'utf8' });
    for (let tries = 0; tries < 1000; tries += 1) {
      const { stdout, status } = spawnSync('readlink', [`/proc/${this.#keeper.pid}/ns/net`], { encoding: 'utf8' });
      if (status === 0 && stdout !== own) return;
    }
    throw new Error('a namespace could not be created');
  }
}

/** Creates each host when it is requested for the first time, and ends all hosts after `body`. */
export async function withHosts<Value>(
  body: (hostOf: (number: number) => NetworkHost) => Promise<Value>,
): Promise<Value> {
  const hosts = new Map<number, NetworkHost>();
  try {
    return await body((number) => {
      const host = hosts.get(number) ?? new NetworkHost(number);
      hosts.set(number, host);
      return host;
    });
  } finally {
    for (const host of hosts.values()) host.end();
  }
}

/**
 * Drops all packets from `from` to `to` until the returned function is called. Connections stay open and get no error
 * while packets are dropped.
 */
export function disconnect({ from, to }: LinkFailure): void {
  ip('rule', 'add', 'from', from.address, 'to', to.address, 'blackhole');
}

export function reconnect({ from, to }: LinkFailure): void {
  ip('rule', 'delete', 'from', from.address, 'to', to.address, 'blackhole');
}

/**
 * Drops about one packet in seven until the returned function is called. TCP sends dropped packets again, and later
 * packets wait for them, so packet loss also causes delays.
 */
export function dropPackets(cuts: readonly LinkFailure[], random: Random): () => void {
  const commands = spawn('ip', ['-batch', '-'], { stdio: ['pipe', 'ignore', 'inherit'] });
  const print = (word: 'add' | 'delete'): void => {
    for (const { from, to } of cuts)
      commands.stdin.write(`rule ${word} from ${from.address} to ${to.address} blackhole\n`);
  };
  let timer: NodeJS.Timeout;
  let isLosing = false;
  const turn = (): void => {
    isLosing = !isLosing;
    print(isLosing ? 'add' : 'delete');
    timer = setTimeout(turn, random.integerBelow(2 * (isLosing ? losingMs : carryingMs)));
  };
  turn();
  return () => {
    clearTimeout(timer);
    if (isLosing) print('delete');
    commands.stdin.end();
  };
}

function ip(...words: readonly string[]): void {
  execFileSync('ip', words);
}
