/**
 * The interface of each log in the comparison, and the start of its servers.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClientPlan } from '../speed/log-client.ts';
import { limitPageCache } from '../speed/limit-page-cache.ts';
import { untilListening } from '../speed/until-listening.ts';
import type { KafkaTarget } from './kafka-tools.ts';

/**
 * `synced`: a record is on the disk before the log acknowledges the record. `fast`: the log may acknowledge a record
 * before the record is on the disk.
 */
export type Safety = 'synced' | 'fast';

export interface PeerCluster {
  readonly pids: readonly number[];
  /** Creates a topic for one load, with one replica per server. */
  makeTopic(name: string): Promise<Omit<ClientPlan, 'topic'>>;
  /**
   * Returns the rates of the bench tool of this log in records of 100 bytes per second. This field is undefined if
   * the log has no bench tool.
   */
  readonly ownTool?: ((topic: string, seconds: number) => Promise<readonly number[]>) | undefined;
  /** Defined if Kafka's programs can use this cluster and are installed. */
  readonly kafka?: KafkaTarget | undefined;
  end(): Promise<void>;
}

export interface Peer {
  readonly name: string;
  /** Name of the log with its version. */
  readonly title: string;
  /** Settings of the server and the client, so that readers can judge whether the comparison is fair. */
  readonly settings: readonly string[];
  readonly replicas: readonly (1 | 3)[];
  readonly safeties: readonly Safety[];
  start(replicas: 1 | 3, safety: Safety): Promise<PeerCluster>;
}

/** A log that is not compared, with the reason and the command that installs the log. */
export interface MissingPeer {
  readonly name: string;
  readonly howToInstall: string;
}

export interface ServerPlan {
  readonly command: string;
  readonly words: readonly string[];
  readonly port: number;
  readonly environment?: Readonly<Record<string, string>>;
}

/**
 * The servers of a cluster and the folder with their data. The end of this process stops the servers and deletes the
 * folder.
 */
export class PeerServers {
  readonly folder = mkdtempSync(join(tmpdir(), 'odradek-peer-'));
  readonly #children: ChildProcess[] = [];
  readonly #letCacheGrow = limitPageCache(this.folder);
  readonly #onExit = (): void => {
    for (const child of this.#children) child.kill('SIGKILL');
    rmSync(this.folder, { recursive: true, force: true });
  };

  constructor() {
    process.once('exit', this.#onExit);
  }

  get pids(): readonly number[] {
    return this.#children.map(({ pid }) => pid ?? 0);
  }

  /** Resolves when all servers accept connections. */
  async start(plans: readonly ServerPlan[]): Promise<void> {
    await Promise.all(plans.map((plan, at) => this.#start(plan, join(this.folder, `server-${at + 1}.log`))));
  }

  async end(): Promise<void> {
    this.#letCacheGrow();
    for (const child of this.#children) {
      if (child.exitCode !== null || child.signalCode !== null) continue;
      const ended = once(child, 'exit');
      child.kill('SIGKILL');
      await ended;
    }
    process.off('exit', this.#onExit);
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #start({ command, words, port, environment = {} }: ServerPlan, logFile: string): Promise<void> {
    const log = openSync(logFile, 'a');
    const env = { ...process.env, ...environment };
    const child = spawn(command, words, { cwd: this.folder, env, stdio: ['ignore', log, log] });
    closeSync(log);
    this.#children.push(child);
    try {
      await untilListening(port, () => child.exitCode !== null);
    } catch (problem) {
      throw new Error(`${command}: ${readFileSync(logFile, 'utf8').slice(-1000)}`, { cause: problem });
    }
  }
}
