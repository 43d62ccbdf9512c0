import { expect, test } from 'vitest';
import { statusCodes, type StatusName } from '../../src/base/status.ts';
import { withOptionNames, exitCodes, exitForStatus, renderFailure } from '../../src/cli/errors.ts';
import { failureOf } from '../../src/cli/cluster-client.ts';
import { OdradekError } from '../../src/client/errors.ts';
import { readCommonOptions, type CommonOptions } from '../../src/cli/options.ts';
import { editDistance, findNearestName } from '../../src/base/nearest-name.ts';
import { textTable } from '../../src/cli/output.ts';

test('the edit distance counts insertions, deletions, replacements and swaps of neighbours', () => {
  expect(editDistance('heartbeat', 'heartbeat')).toBe(0);
  expect(editDistance('hearbeat', 'heartbeat')).toBe(1);
  expect(editDistance('haertbeat', 'heartbeat')).toBe(1);
  expect(editDistance('', 'abc')).toBe(3);
  expect(editDistance('kitten', 'sitting')).toBe(3);
});

test('the most similar name is found in any case, and none when all are too different', () => {
  expect(findNearestName('NODE.ID', ['api.listen', 'node.id'])).toBe('node.id');
  expect(findNearestName('zzzzzzzz', ['api.listen', 'node.id'])).toBeUndefined();
  expect(findNearestName('anything', [])).toBeUndefined();
});

test('columns are as wide as their widest cell and lines end without spaces', () => {
  const columns = [{ title: 'N', align: 'right' }, { title: 'NAME' }] as const;
  expect(
    textTable(columns, [
      ['1', 'a'],
      ['10', 'longer'],
    ]),
  ).toBe(' N  NAME\n 1  a\n10  longer\n');
});

test('an error is one JSON line for programs and a sentence with a hint for people', () => {
  const failure = {
    exit: 'timeout',
    message: 'too late',
    hint: 'wait\nlonger',
    reason: 'X',
    facts: { a: '1' },
  } as const;
  expect(JSON.parse(renderFailure(failure, true))).toEqual({
    error: { exit: 'timeout', exitCode: 7, message: 'too late', hint: 'wait\nlonger', reason: 'X', facts: { a: '1' } },
  });
  expect(renderFailure(failure, false)).toBe('odradek: too late\n  wait\n  longer\n');
  expect(renderFailure({ exit: 'failed', message: 'no' }, false)).toBe('odradek: no\n');
});

test('a timeout tells whether the change may have taken effect, and names `make quorum` only for its own cluster', () => {
  const hintFor = (port: number, mayHaveHappened: boolean, host = '127.0.0.1') => {
    const options = { ...readCommonOptions({ output: 'table' }), brokers: [`${host}:${port}`] };
    const error = new OdradekError({ code: 'time-over', message: 'could not create a topic', mayHaveHappened });
    return failureOf(error, options).hint ?? '';
  };
  expect(hintFor(7081, true)).toContain('the change may have taken effect');
  expect(hintFor(7081, false)).not.toContain('the change may have taken effect');
  expect(hintFor(7081, false)).toContain('`make quorum`');
  expect(hintFor(7091, false)).not.toContain('`make quorum`');
  expect(hintFor(7081, false, '10.0.0.1')).not.toContain('`make quorum`');
});

test('a port without gRPC gets a hint that names the Kafka port first, and TLS once', () => {
  const options = readCommonOptions({ output: 'table', brokers: 'localhost:9092' });
  const error = new OdradekError({ code: 'cannot-connect', message: '', facts: { reason: 'Protocol error' } });
  const { hint = '' } = failureOf(error, options);
  expect(hint).toMatch(/^this may be a Kafka port/);
  expect(hint.match(/TLS/g)).toHaveLength(1);
});

test('the hint names a rejected certificate only if the client has one and the node has closed the connection', () => {
  const hintFor = (reason: string, tls: NonNullable<CommonOptions['tls']>): string | undefined => {
    const options = { ...readCommonOptions({ output: 'table', brokers: 'a:7081' }), tls };
    return failureOf(new OdradekError({ code: 'cannot-connect', message: '', facts: { reason } }), options).hint;
  };
  const bytes = new Uint8Array();
  const withCertificate = { ca: bytes, identity: { cert: bytes, key: bytes } };
  expect(hintFor('Failed to connect', withCertificate)).toMatch(/^the node may have rejected your certificate/);
  expect(hintFor('connect ECONNREFUSED', withCertificate)).not.toContain('certificate');
  expect(hintFor('Failed to connect', { ca: bytes })).not.toContain('certificate');
});

test('the error for the deletion of __groups names the command that deletes a group', () => {
  expect(withOptionNames({ exit: 'usage', message: 'to delete a group, use DeleteGroup' }).message).toBe(
    'to delete a group, use `odradek group delete`',
  );
});

test('an error message names command options, not library options or request fields', () => {
  const failure = {
    exit: 'failed',
    message: 'the downgrade needs allow_downgrade',
    hint: 'set if_not_exists',
  } as const;
  expect(withOptionNames(failure)).toEqual({
    exit: 'failed',
    message: 'the downgrade needs `odradek cluster features downgrade`',
    hint: 'use --if-not-exists',
  });
  for (const name of ['CreateTopic', 'topics.create()'])
    expect(withOptionNames({ exit: 'failed', message: `${name} creates one` }).message).toBe(
      '`odradek topic create` creates one',
    );
  expect(
    withOptionNames({ exit: 'failed', message: 'stop all members first, or call ResetOffsets with force=true' }),
  ).toMatchObject({
    message: 'stop all members first, or use --force',
  });
  expect(withOptionNames({ exit: 'failed', message: 'constructor' })).toEqual({
    exit: 'failed',
    message: 'constructor',
  });
});

test('every gRPC error status has a non-zero exit code', () => {
  for (const name of Object.keys(statusCodes) as StatusName[]) {
    expect(exitCodes[exitForStatus(name)], name).toBeGreaterThan(0);
  }
  expect(exitForStatus('unavailable')).toBe('unavailable');
  expect(exitForStatus('permission-denied')).toBe('not-authorised');
  expect(exitForStatus('internal')).toBe('failed');
});

const good = { brokers: 'a:1, [::1]:2', output: 'json', timeout: '1.5s' };

test('common options are parsed once for all commands', () => {
  expect(readCommonOptions(good)).toEqual({
    brokers: ['a:1', '[::1]:2'],
    isClusterNamed: true,
    output: 'json',
    timeoutMs: 1500,
    progressTimeoutMs: 1500,
  });
});

test.each([
  [{ ...good, brokers: 'nowhere' }, '--brokers is "nowhere"'],
  [{ ...good, brokers: ' , ' }, '--brokers is " , "'],
  [{ ...good, output: 'xml' }, '--output is xml, which is not one of table, wide, json, ndjson, yaml, name'],
  [{ ...good, output: 'jsno' }, '; did you mean json?'],
  [{ ...good, timeout: '5' }, '--timeout is 5, which is not a duration'],
])('the options %j are rejected with the reason', (written, message) => {
  expect(() => readCommonOptions(written)).toThrow(message);
});
