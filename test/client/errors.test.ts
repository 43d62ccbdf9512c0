import { expect, test } from 'vitest';
import { statusOfProblem } from '../../src/api/server/problems.ts';
import { errorCodes, type ErrorName } from '../../src/base/errors.ts';
import { statusOf } from '../../src/base/status.ts';
import { clientErrorCodes, errorOfPartition, errorOfStatus } from '../../src/client/errors.ts';

const call = { method: 'S/M', endpoint: 'n1:7081', isChange: true };

test('a node error keeps its name, its message and its details', () => {
  const status = statusOfProblem({ error: 'limit-reached', message: 'wait a little', metadata: { limit: 'x' } });
  const error = errorOfStatus(status, call);
  expect(error).toMatchObject({ code: 'limit-reached', message: 'wait a little', retriable: true });
  expect(error.facts).toEqual({ limit: 'x', endpoint: 'n1:7081', method: 'S/M' });
});

test('a node error contains the names of the library, and commands that work in the folder of a program', () => {
  const messageOf = (message: string) =>
    errorOfStatus(statusOfProblem({ error: 'topic-already-exists', message }), call).message;
  expect(messageOf('choose another name, or set if_not_exists')).toBe('choose another name, or set ifNotExists');
  expect(messageOf('ListTopics lists all topics')).toBe('topics.list() lists all topics');
  expect(messageOf('drain it with DrainBroker, or run: odradek quorum status')).toBe(
    'drain it with cluster.drainBroker(), or run: npx odradek quorum status',
  );
  expect(messageOf('n1 rejected odradek.v1.TopicService/CreateTopic')).toContain('odradek.v1.TopicService/CreateTopic');
});

test('a lost response to a change is an unknown outcome, and a lost response to a read is not', () => {
  const codes = { unavailable: 'outcome-unknown', 'deadline-exceeded': 'request-timed-out' } as const;
  for (const name of ['unavailable', 'deadline-exceeded'] as const) {
    const lost = statusOf(name, 'gone');
    expect(errorOfStatus(lost, call)).toMatchObject({
      code: codes[name],
      mayHaveHappened: true,
      retriable: false,
      action: 'resolve-outcome',
    });
    expect(errorOfStatus(lost, { ...call, isChange: false })).toMatchObject({
      mayHaveHappened: false,
      retriable: true,
    });
  }
});

test('a change without a connection had no effect, so the program can repeat it', () => {
  const unsent = { ...statusOf('unavailable', 'connect ECONNREFUSED'), isUnsent: true };
  expect(errorOfStatus(unsent, call)).toMatchObject({
    code: 'cannot-connect',
    mayHaveHappened: false,
    retriable: true,
  });
});

test('a failed HTTP/2 connection leads to the API port', () => {
  const read = { ...call, isChange: false };
  // The HTTP port of a node causes a protocol error.
  for (const reason of ['Failed to connect before the deadline', 'Protocol error'])
    expect(errorOfStatus(statusOf('unavailable', reason), read).message).toContain(
      '; this may be a Kafka port (such as 9092) or a web port (such as 7291); use the API port of the node (such as 7091); if the port is correct, the node may require TLS',
    );
  expect(errorOfStatus(statusOf('unavailable', 'connect ECONNREFUSED'), read).message).not.toContain('port');
});

test('exactly the partition errors marked in the table have an unknown outcome', () => {
  for (const [name, { action }] of Object.entries(errorCodes)) {
    const problem = { error: name as ErrorName, message: 'why' };
    const error = errorOfPartition(problem, { topic: 'orders', partition: 3 });
    expect(error.mayHaveHappened, name).toBe(action === 'resolve-outcome');
    expect(error.message).toBe('partition 3 of orders: why');
  }
});

test('error names of clients and of nodes are different', () => {
  for (const name of Object.keys(clientErrorCodes)) expect(errorCodes).not.toHaveProperty(name);
});
