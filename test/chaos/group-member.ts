/**
 * A member of a consumer group as a separate process: `odradek consume --group` prints the processed records.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';
import { assert } from '../../src/base/assert.ts';

/**
 * A member with a recent heartbeat keeps half of its session timeout after a coordinator change, which is longer than
 * the allowed pause.
 */
export const sessionMs = 6_000;

export interface MemberOptions {
  readonly program: string;
  readonly endpoints: string;
  readonly topic: string;
  readonly group: string;
  readonly onRecord: (record: { readonly value: number; readonly partition: number }, by: GroupMember) => void;
}

export class GroupMember {
  readonly #child: ChildProcess;
  ended: { readonly how: 'killed' | 'closed'; readonly atMs: number } | undefined;

  constructor({ program, endpoints, topic, group, onRecord }: MemberOptions) {
    const words = ['-b', endpoints, '-o', 'ndjson', '--timeout', '30s', 'consume', topic, '--group', group];
    const member = ['--follow', '--session', `${sessionMs}ms`];
    this.#child = spawn(process.execPath, [program, ...words, ...member], { stdio: ['ignore', 'pipe', 'inherit'] });
    const { stdout } = this.#child;
    assert(stdout !== null, 'a member prints its processed records');
    createInterface({ input: stdout }).on('line', (line) => {
      const { value, partition } = JSON.parse(line) as { value: string; partition: number };
      onRecord({ value: Number(value), partition }, this);
    });
  }

  kill(atMs: number): void {
    this.ended = { how: 'killed', atMs };
    this.#child.kill('SIGKILL');
  }

  /** Stops the member like Ctrl-C: it finishes its records, commits and leaves the group. */
  close(atMs: number): void {
    this.ended = { how: 'closed', atMs };
    this.#child.kill('SIGINT');
  }
}
