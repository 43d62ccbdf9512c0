/**
 * Planted bugs: messages that crash the receiving node. `breaks` matches the name of a test.
 */
import type { Mutant } from './mutant.ts';

export const messageMutants: readonly Mutant[] = [
  {
    id: 'MSG01',
    bug: 'a voter crashes on a message from a second leader in the same term',
    file: 'src/raft/message-check.ts',
    find: 'if (leader === undefined || leader === from) return undefined;',
    replace: 'if (leader !== from) return undefined;',
    tests: ['test/raft/message-check.test.ts'],
    breaks: /R4: a message with an impossible/,
  },
  {
    id: 'MSG02',
    bug: 'a leader crashes on a response to a later read round than its own',
    file: 'src/raft/message-check.ts',
    find: 'if (reply.round > role.round)',
    replace: 'if (reply.round > Infinity)',
    tests: ['test/raft/message-check.test.ts', 'test/node/random-input.test.ts'],
    breaks: /R4: a message with an impossible|no message crashes a node/,
  },
  {
    id: 'MSG03',
    bug: 'a voter crashes when an observer requests the last possible revision',
    file: 'src/quorum/control-service.ts',
    find: 'if (revision === Number.MAX_SAFE_INTEGER)',
    replace: 'if (revision > Number.MAX_SAFE_INTEGER)',
    tests: ['test/node/random-input.test.ts'],
    breaks: /no request crashes a node/,
  },
  {
    id: 'MSG04',
    bug: 'a leader crashes on progress beyond the end of its log',
    file: 'src/partition/leader.ts',
    find: 'if (written > logEndOffset || durable > written) {',
    replace: 'if (durable > written) {',
    tests: ['test/partition/log-divergence.test.ts'],
    breaks: /P10: a follower that claims more than its leader has/,
  },
  {
    id: 'MSG05',
    bug: 'a follower crashes when it must truncate to an offset beyond its log end offset',
    file: 'src/partition/follower.ts',
    find: 'if (newEnd >= log.logEndOffset || !mayGiveUpFrom(core, newEnd)) {',
    replace: 'if (!mayGiveUpFrom(core, newEnd)) {',
    tests: ['test/partition/log-divergence.test.ts'],
    breaks: /P9: a follower never truncates records/,
  },
  {
    id: 'MSG06',
    bug: 'a follower crashes on a batch with the last possible offset',
    file: 'src/record/frame.ts',
    find: '!isPosition(nextOffset)',
    replace: '!isPosition(nextOffset - 1)',
    tests: ['test/broker/replication/check-push.test.ts'],
    breaks: /a batch at the last possible offset is refused/,
  },
  {
    id: 'MSG07',
    bug: 'a founding voter crashes when another voter has a copy of its data folder',
    file: 'src/raft/bootstrap.ts',
    find: 'if (known === undefined && directories.includes(introduction.directoryId)) {',
    replace: 'if (known !== undefined && directories.includes(introduction.directoryId) && this.#round < 0) {',
    tests: ['test/raft/bootstrap.test.ts'],
    breaks: /a voter with a copied data folder is reported/,
  },
  {
    id: 'MSG08',
    bug: 'an error in the decoder of a request ends the node',
    file: 'src/api/server/methods.ts',
    find: '      try {\n        const decoded = request.decode(ownedRequest, requestFieldsMax);',
    replace: '      const decoded = request.decode(ownedRequest, requestFieldsMax);\n      try {',
    tests: ['test/api/server/service-table.test.ts'],
    breaks: /an error in a request decoder ends the call with INTERNAL/,
  },
];
