/**
 * Planted bugs of the drivers of a voter. The simulation detects these bugs, because they appear only when driver,
 * store and state machine work together.
 */
import type { Mutant } from './mutant.ts';

type Plan = Pick<Mutant, 'id' | 'bug' | 'file' | 'find' | 'replace' | 'breaks'>;

const plans: readonly Plan[] = [
  {
    id: 'X22',
    bug: 'a snapshot contains a later state than its index',
    file: 'src/quorum/snapshots.ts',
    find: 'const snapshot = await store.writeSnapshot(state);',
    replace: `await store.entries({ from: state.index, to: state.index, bytesMax: 1 });
    const snapshot = await store.writeSnapshot({ ...state, content: this.#options.machine.snapshot() });`,
    breaks: /R5: voters at the same index have the same state|entries must be replayed once and in order/,
  },
  {
    id: 'Q01',
    bug: 'a snapshot contains the voters of another index',
    file: 'src/quorum/snapshots.ts',
    find: "else if (payload.type === 'voters') this.#voters = payload.voters;",
    replace: '',
    breaks: /R1[1-4]|voters|converges/,
  },
  {
    id: 'Q02',
    bug: 'a response goes to the client of the previous entry',
    file: 'src/quorum/snapshots.ts',
    find: 'commands.map(({ index }, at) => [index, replies[at] ?? nothing])',
    replace: 'commands.map(({ index }, at) => [index, replies[Math.max(0, at - 1)] ?? nothing])',
    breaks: /R17|R10/,
  },
  {
    id: 'Q03',
    bug: 'a voter does not check the directory id of a peer',
    file: 'src/raft/messages.ts',
    find: 'if (hello.toDirectory !== self.directoryId)',
    replace: 'if (hello.toDirectory !== self.directoryId && hello.fromDirectory === hello.toDirectory)',
    breaks: /directory|R13/,
  },
  {
    id: 'Q04',
    bug: 'a command with an unknown outcome is later reported as rejected',
    file: 'src/quorum/leader-client.ts',
    find: "if (reply.type === 'outcome-unknown') isUnknown = true;",
    replace: '',
    breaks: /R17: a rejected request is not applied/,
  },
  {
    id: 'Q05',
    bug: 'commands are forwarded to a voter that no longer answers',
    file: 'src/quorum/observer.ts',
    find: 'callAfterMs(replyTimeoutMs, () => stream.reset())',
    replace: 'callAfterMs(replyTimeoutMs, () => {})',
    breaks: /a voter that does not answer/,
  },
  {
    id: 'Q06',
    bug: 'a voter cannot reply to a leader whose disk was replaced',
    file: 'src/quorum/peers.ts',
    find: ' || replyTypes.has(message.type)',
    replace: '',
    breaks: /replies to the new directory/,
  },
  {
    id: 'Q07',
    bug: 'a vote reaches another process with the same voter id',
    file: 'src/quorum/peers.ts',
    find: 'toDirectory ?? (followsSender',
    replace: '(followsSender',
    breaks: /does not reach another directory/,
  },
];

export const quorumMutants: readonly Mutant[] = plans.map((plan) => ({
  ...plan,
  tests: ['test/quorum'],
  scenario: 'raft',
}));
