import { describe, expect, test } from 'vitest';
import { directoryId } from '../../src/base/ids.ts';
import { expectedEndOffsetLevel, featureDefinitions } from '../../src/metadata/features.ts';
import { ControllerHarness, sessionMs } from './controller-harness.ts';
import { createTopic, deleteTopic, registerBroker, updateTopic } from './decide-fixture.ts';
import { brokers, idOf } from './image-fixture.ts';

const metadataUpTo = (levelMax: number) => [{ name: 'metadata', levelMin: 1, levelMax, doc: '' }];

function led(features = featureDefinitions): ControllerHarness {
  const harness = new ControllerHarness({ features }).becomeLeader();
  for (const number of [1, 2, 3]) harness.registerAndUnfence(number);
  return harness;
}

describe('a controller answer', () => {
  test('M2: is sent when its batch is committed, and not before', () => {
    const harness = led();
    const call = harness.request('r', createTopic('a'));
    harness.advance(300);
    expect(harness.outcomes.has(call)).toBe(false);
    harness.commitAll();
    expect(harness.outcomes.get(call)).toMatchObject({
      type: 'done',
      revision: harness.image.revision,
      answer: { name: 'a' },
    });
  });

  test('M2: with an error waits for the commit of its base state and for a proof of leadership', () => {
    const harness = led();
    const first = harness.request('r1', createTopic('a'));
    const second = harness.request('r2', createTopic('a'));
    harness.confirmAll();
    expect([harness.outcomes.has(first), harness.outcomes.has(second)]).toEqual([false, false]);
    harness.commit();
    const { revision } = harness.image;
    expect(harness.outcomes.get(second)).toMatchObject({
      type: 'refused',
      problem: { type: 'topic-exists' },
      revision,
    });

    const third = harness.request('r3', createTopic('a'));
    expect(harness.outcomes.has(third)).toBe(false);
    harness.confirmAll(false);
    expect(harness.outcomes.get(third)).toEqual({ type: 'not-leading' });
  });

  test('M2: with an error names the revision at which it is valid, whatever else is in the log', () => {
    const harness = led();
    harness.request('r1', createTopic('a'));
    const [pending] = harness.proposed;
    const early = harness.request('r2', createTopic('a'));
    harness.commitOther();
    const committed = harness.commit({ isSilent: true });
    harness.confirmAll();
    expect(harness.outcomes.has(early)).toBe(false);
    if (pending === undefined || committed === undefined) throw new Error('a batch is proposed');
    harness.completeBatch(pending.batchId, { type: 'committed', ...committed });
    expect(harness.outcomes.get(early)).toMatchObject({ type: 'refused', revision: committed.index });

    harness.commitOther();
    const late = harness.request('r3', createTopic('a'));
    harness.confirmAll();
    expect(harness.outcomes.get(late)).toMatchObject({ type: 'refused', revision: harness.image.revision });
  });

  test('M10: is the same for a repeated request, before and after the commit', () => {
    const harness = led();
    const calls = [harness.request('r', createTopic('a')), harness.request('r', createTopic('a'))];
    harness.commitAll();
    calls.push(harness.request('r', createTopic('a')));
    const ends = calls.map((call) => harness.outcomes.get(call));
    expect(ends[0]).toMatchObject({ type: 'done', answer: { type: 'topic-created', existedBefore: false } });
    expect(ends).toEqual([ends[0], ends[0], ends[0]]);
    expect(harness.image.topics.size).toBe(1);
  });

  test('M10: is the same from the next controller', () => {
    const harness = led();
    const call = harness.request('r', createTopic('a'));
    harness.commitAll();
    const next = new ControllerHarness({ image: harness.image, firstId: 9_000 }).becomeLeader();
    const again = next.request('r', createTopic('a'));
    expect(next.outcomes.get(again)).toEqual(harness.outcomes.get(call));
  });

  test('is an error when another command uses the same request id', () => {
    const harness = led();
    harness.request('r', createTopic('a'));
    const early = harness.request('r', createTopic('b'));
    harness.commitAll();
    const late = harness.request('r', deleteTopic('a'));
    for (const call of [early, late])
      expect(harness.outcomes.get(call)).toMatchObject({ type: 'refused', problem: { type: 'request-id-reused' } });
  });
});

describe('a controller', () => {
  test('decides on the uncommitted metadata image', () => {
    const harness = led();
    const calls = [
      harness.request('r1', createTopic('a')),
      harness.request('r2', updateTopic('a', { partitionCount: 2 })),
      harness.request('r3', deleteTopic('a')),
      harness.request('r4', createTopic('a')),
    ];
    expect(harness.proposed.length).toBe(4);
    harness.commitAll();
    expect(calls.map((call) => harness.outcomes.get(call)?.type)).toEqual(['done', 'done', 'done', 'done']);
    expect(harness.image.topics.size).toBe(1);
  });

  test('that is deposed reports an unknown outcome for its proposals', () => {
    const harness = led();
    const call = harness.request('r', createTopic('a'));
    const refusal = harness.request('r2', createTopic('a'));
    harness.step({ type: 'lost' });
    expect(harness.outcomes.get(call)).toEqual({ type: 'outcome-unknown' });
    expect(harness.outcomes.get(refusal)).toEqual({ type: 'not-leading' });
    expect(harness.uncommittedImage).toBeUndefined();
    expect(harness.outcomes.get(harness.request('r3', createTopic('b')))).toEqual({ type: 'not-leading' });
  });

  test('that is elected again starts with the committed metadata image', () => {
    const harness = led();
    harness.request('r', createTopic('a'));
    harness.step({ type: 'lost' });
    harness.proposed.length = 0;
    harness.commitOther();
    harness.step({ type: 'leads' });
    const call = harness.request('r2', createTopic('a'));
    harness.commitAll();
    expect(harness.outcomes.get(call)).toMatchObject({ type: 'done' });
    expect(harness.uncommittedImage).toBe(harness.image);
  });

  test('reverts the decisions of a rejected batch', () => {
    const harness = led();
    const kept = harness.request('r1', createTopic('a'));
    const gone = harness.request('r2', createTopic('b'));
    const follower = harness.request('r3', updateTopic('b', { partitionCount: 2 }));
    const trial = harness.request('r4', createTopic('b'));
    const [first, second, third] = harness.proposed;
    if (first === undefined || second === undefined || third === undefined) throw new Error('three are proposed');
    harness.completeBatch(second.batchId, { type: 'refused', limit: 'bytes' });
    harness.proposed.splice(1, 1);
    for (const call of [gone, follower])
      expect(harness.outcomes.get(call)).toEqual({ type: 'overloaded', limit: 'bytes' });
    expect(harness.outcomes.get(trial)).toEqual({ type: 'not-leading' });
    const again = harness.request('r2', createTopic('b'));
    expect(harness.commit()).toMatchObject({ isVoid: false });
    expect(harness.commit()).toMatchObject({ isVoid: true });
    expect(harness.commit()).toMatchObject({ isVoid: false });
    expect([kept, again].map((call) => harness.outcomes.get(call)?.type)).toEqual(['done', 'done']);
    expect(harness.image.topics.size).toBe(2);
    expect(harness.uncommittedImage).toBe(harness.image);
  });

  test('uses the correct epoch of a broker, whatever entries came before the registration', () => {
    const harness = led();
    harness.request('r1', registerBroker(4));
    harness.request('r2', createTopic('a'));
    harness.commitOther();
    harness.commit();
    expect(harness.uncommittedImage?.brokers.get(harness.broker(4).brokerId)?.brokerEpoch).toBe(
      harness.broker(4).brokerEpoch,
    );
    harness.heartbeat(4);
    harness.commitAll();
    expect(harness.broker(4).state).toBe('active');
  });

  test('accepts a limited number of commands at once', () => {
    const harness = new ControllerHarness({ pendingMax: 3 }).becomeLeader();
    const calls = [1, 2, 3, 4].map((number) => harness.request(`r${number}`, registerBroker(number)));
    expect(calls.map((call) => harness.outcomes.get(call)?.type)).toEqual([
      undefined,
      undefined,
      undefined,
      'overloaded',
    ]);
  });

  test('initializes an empty cluster with the feature levels of its release, and retries after a rejection', () => {
    const harness = new ControllerHarness();
    harness.step({ type: 'leads' });
    harness.rejectBatch('bytes');
    harness.advance(100);
    harness.commitAll();
    expect([...harness.image.features.entries()]).toEqual([['metadata', expectedEndOffsetLevel]]);
  });
});

describe('a metadata batch', () => {
  const sizes = (harness: ControllerHarness): readonly number[] =>
    harness.proposed.map(({ batch }) => batch.requests.length);

  test('contains the commands of one turn, and each command gets its own answer', () => {
    const harness = led();
    const calls: number[] = [];
    harness.inOneTurn(() => {
      for (const name of ['a', 'b', 'c']) calls.push(harness.request(`r-${name}`, createTopic(name)));
    });
    expect(sizes(harness)).toEqual([3]);
    harness.commitAll();
    const { revision } = harness.image;
    const ends = calls.map((call) => harness.outcomes.get(call));
    expect(ends).toMatchObject(['a', 'b', 'c'].map((name) => ({ type: 'done', revision, answer: { name } })));
    expect(harness.outcomes.get(harness.request('r-b', createTopic('b')))).toEqual(ends[1]);
  });

  test('collects commands while an earlier batch is in flight', () => {
    const harness = new ControllerHarness({ proposedMax: 2 }).becomeLeader();
    harness.registerAndUnfence(1);
    for (const name of ['a', 'b', 'c', 'd', 'e']) harness.request(`r-${name}`, createTopic(name));
    expect(sizes(harness)).toEqual([1, 1]);
    harness.commit();
    expect(sizes(harness)).toEqual([1, 3]);
    harness.commitAll();
    expect(harness.image.topics.size).toBe(5);
  });

  test('changes a topic once, so that its revision belongs to one change only', () => {
    const harness = led();
    const calls: number[] = [];
    harness.inOneTurn(() => {
      calls.push(harness.request('r1', createTopic('a')), harness.request('r2', createTopic('b')));
      calls.push(harness.request('r3', updateTopic('a', { partitionCount: 2 })));
    });
    expect(sizes(harness)).toEqual([2, 1]);
    harness.commitAll();
    const [made, , changed] = calls.map((call) => harness.outcomes.get(call));
    expect(made).not.toMatchObject({ revision: changed?.type === 'done' ? changed.revision : undefined });
  });

  test('M8: registers one broker, with its entry index as broker epoch', () => {
    const harness = led();
    harness.inOneTurn(() => {
      for (const number of [4, 5]) harness.request(`r${number}`, registerBroker(number));
    });
    expect(sizes(harness)).toEqual([1, 1]);
    harness.commitAll();
    expect(harness.broker(4).brokerEpoch).not.toBe(harness.broker(5).brokerEpoch);
  });

  test('M2: accepts no more commands after an answer was given for its state', () => {
    const harness = led();
    let refusal = 0;
    harness.inOneTurn(() => {
      harness.request('r1', createTopic('a'));
      refusal = harness.request('r2', createTopic('a'));
      harness.request('r3', deleteTopic('a'));
    });
    expect(sizes(harness)).toEqual([1, 1]);
    const committed = harness.commit();
    harness.confirmAll();
    expect(harness.outcomes.get(refusal)).toMatchObject({ type: 'refused', revision: committed?.index });
  });

  test('contains one command until the cluster enables larger batches', () => {
    const harness = led(metadataUpTo(1));
    harness.inOneTurn(() => {
      for (const name of ['a', 'b']) harness.request(`r-${name}`, createTopic(name));
    });
    expect(sizes(harness)).toEqual([1, 1]);
  });
});

test('M19: a placement in flight keeps the index of its entry when another replica is placed', () => {
  const harness = led();
  const configs = [{ name: 'leader.election.round.ms', value: '100' }];
  harness.request('rounds', { type: 'update-configs', resource: { scope: 'cluster' }, configs, validateOnly: false });
  harness.request('a', createTopic('a', { assignments: [brokers(1, 2, 3)] }));
  for (const number of [2, 3]) {
    harness.heartbeat(number, { isLeaving: true });
    harness.commitAll();
    harness.request(`disk ${number}`, registerBroker(number, 2, { directories: [directoryId(idOf(3000 + number))] }));
    harness.commitAll();
  }
  harness.heartbeat(2);
  harness.commitAll();
  while (harness.proposed.length === 0) harness.advance(100);
  harness.heartbeat(3);
  harness.advance(300);
  expect(harness.proposed).toHaveLength(3);
  // The placements get later indexes than the controller has assumed.
  harness.commitOther();
  const [first, , second] = [harness.commit(), harness.commit(), harness.commit()];
  const [topic] = [...harness.image.topics.values()];
  expect(topic?.partitions[0]?.replicas).toMatchObject([
    { brokerId: 1 },
    { directory: idOf(3002), placedAt: first?.index },
    { directory: idOf(3003), placedAt: second?.index },
  ]);
});

describe('the Kafka endpoint of a broker', () => {
  const kafkaEndpoint = 'b1:9092';
  const raise = { type: 'update-features', updates: [{ name: 'metadata', level: 3, allowDowngrade: false }] } as const;

  test('is stored with the first heartbeat after each registration, together with the new state', () => {
    const harness = led();
    for (const life of [2, 3]) {
      harness.heartbeat(1, { isLeaving: true });
      harness.commitAll();
      harness.request(`r${life}`, registerBroker(1, life));
      harness.commitAll();
      expect(harness.broker(1).endpoints.kafka).toBeUndefined();
      harness.heartbeat(1, { kafkaEndpoint });
      harness.commit();
      expect(harness.broker(1)).toMatchObject({ state: 'active', endpoints: { kafka: kafkaEndpoint } });
    }
  });

  test('M18: is stored after level 3 is finalised, without another registration of the broker', () => {
    const earlier = led(metadataUpTo(2));
    earlier.heartbeat(1, { kafkaEndpoint });
    expect(earlier.proposed).toEqual([]);
    const harness = new ControllerHarness({ image: earlier.image }).becomeLeader();
    harness.heartbeat(1, { kafkaEndpoint });
    expect(harness.proposed).toEqual([]);
    const { brokerEpoch } = harness.broker(1);
    harness.request('r', { ...raise, validateOnly: false });
    harness.commitAll();
    for (let beat = 0; beat < 3; beat += 1) harness.heartbeat(1, { kafkaEndpoint });
    expect(harness.proposed).toMatchObject([{ batch: { records: [{ type: 'kafka-endpoint-set' }] } }]);
    harness.commitAll();
    expect(harness.broker(1)).toMatchObject({ brokerEpoch, state: 'active', endpoints: { kafka: kafkaEndpoint } });
    harness.heartbeat(1, { kafkaEndpoint });
    expect(harness.proposed).toEqual([]);
  });

  test('is ignored if it is empty or too long', () => {
    const harness = led();
    for (const invalid of ['', 'x'.repeat(256)]) harness.heartbeat(1, { kafkaEndpoint: invalid });
    expect(harness.proposed).toEqual([]);
  });
});

/** Only the brokers 1 and 2 send heartbeats during this time. */
function silence(harness: ControllerHarness, ms: number): void {
  for (let passedMs = 0; passedMs < ms; passedMs += 100) {
    harness.heartbeat(1);
    harness.heartbeat(2);
    harness.advance(100);
  }
}

function statesOf(harness: ControllerHarness): readonly string[] {
  return [1, 2, 3].map((number) => harness.broker(number).state);
}

describe('a broker session', () => {
  test('ends after the session timeout and fences the broker, and a new heartbeat unfences it', () => {
    const harness = led();
    harness.request('r', createTopic('a', { replicationFactor: 3 }));
    harness.commitAll();
    silence(harness, sessionMs);
    harness.commitAll();
    expect(statesOf(harness)).toEqual(['active', 'active', 'fenced']);
    harness.heartbeat(3);
    harness.commitAll();
    expect(harness.broker(3).state).toBe('active');
  });

  test('ends early if the broker is silent and its port is closed', () => {
    const harness = led();
    silence(harness, 500);
    expect(harness.portChecks).toMatchObject([{ brokerId: 3, endpoint: 'b3:7191' }]);
    expect(harness.proposed).toEqual([]);
    harness.endPortCheck(true);
    harness.commitAll();
    expect(statesOf(harness)).toEqual(['active', 'active', 'fenced']);
  });

  test('lasts for the session timeout if the port of the silent broker is open', () => {
    const harness = led();
    for (let silentMs = 500; silentMs < sessionMs; silentMs += 500) {
      silence(harness, 500);
      expect(harness.portChecks).toHaveLength(1);
      harness.endPortCheck(false);
    }
    silence(harness, 400);
    expect(harness.proposed).toEqual([]);
    silence(harness, 100);
    harness.commitAll();
    expect(statesOf(harness)).toEqual(['active', 'active', 'fenced']);
  });

  test('continues if a heartbeat arrives before the result that the port is closed', () => {
    const harness = led();
    silence(harness, 500);
    harness.heartbeat(3);
    harness.endPortCheck(true);
    expect(harness.proposed).toEqual([]);
  });

  test('causes only a few port checks at the same time', () => {
    const harness = new ControllerHarness().becomeLeader();
    for (let number = 1; number <= 20; number += 1) harness.registerAndUnfence(number);
    harness.advance(500);
    expect(harness.portChecks).toHaveLength(16);
    harness.advance(100);
    expect(harness.portChecks).toHaveLength(20);
  });

  test('is active only after the broker has seen its own registration', () => {
    const harness = led();
    harness.request('r', registerBroker(4));
    harness.commitAll();
    const { brokerEpoch } = harness.broker(4);
    expect(harness.heartbeat(4, { revision: brokerEpoch - 1 })).toMatchObject({ type: 'heard', state: 'fenced' });
    harness.commitAll();
    expect(harness.broker(4).state).toBe('fenced');
    harness.heartbeat(4, { revision: brokerEpoch });
    harness.commitAll();
    expect(harness.broker(4).state).toBe('active');
  });

  test('starts anew with a new controller', () => {
    const harness = led();
    const next = new ControllerHarness({ image: harness.image });
    next.step({ type: 'leads' });
    next.advance(sessionMs - 1);
    expect(next.proposed.length).toBe(0);
    next.advance(1);
    next.commitAll();
    expect(statesOf(next)).toEqual(['fenced', 'fenced', 'fenced']);
  });

  test('does not end because of a pause of the controller', () => {
    const harness = led();
    harness.nowMs += 60_000;
    harness.step({ type: 'tick' });
    expect(harness.proposed.length).toBe(0);
    harness.advance(sessionMs);
    expect(harness.proposed.flatMap(({ batch }) => batch.records)).toHaveLength(3);
  });

  test('ends at once when the broker unregisters, and its broker id is free', () => {
    const harness = led();
    const early = harness.request('r1', registerBroker(1, 2));
    harness.confirmAll();
    expect(harness.outcomes.get(early)).toMatchObject({ type: 'refused', problem: { type: 'broker-id-in-use' } });
    harness.heartbeat(1, { isLeaving: true });
    harness.commitAll();
    expect(harness.broker(1).state).toBe('fenced');
    const late = harness.request('r2', registerBroker(1, 2));
    harness.commitAll();
    expect(harness.outcomes.get(late)).toMatchObject({ type: 'done' });
  });

  test('M5: ignores heartbeats from an earlier registration', () => {
    const harness = led();
    const old = { brokerId: harness.broker(1).brokerId, brokerEpoch: harness.broker(1).brokerEpoch };
    harness.heartbeat(1, { isLeaving: true });
    harness.commitAll();
    harness.registerAndUnfence(1, 2);
    harness.step({
      type: 'heartbeat',
      callId: 999,
      heartbeat: { ...old, revision: harness.image.revision, isLeaving: true },
    });
    expect(harness.heartbeatOutcomes.get(999)).toEqual({ type: 'not-registered' });
    expect(harness.proposed.length).toBe(0);
  });

  test('ends later when the first attempt to fence was rejected', () => {
    const harness = led();
    harness.advance(sessionMs);
    while (harness.proposed.length > 0) harness.rejectBatch('bytes');
    expect(harness.uncommittedImage?.brokers.get(harness.broker(1).brokerId)?.state).toBe('active');
    harness.advance(100);
    harness.commitAll();
    expect(statesOf(harness)).toEqual(['fenced', 'fenced', 'fenced']);
  });
});
