import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SeededRandom } from '../../../src/base/random.ts';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { FETCH } from '../../../src/products/kafka/fetch/fetcher.ts';
import { SESSION_LIFETIME } from '../../../src/products/kafka/fetch/session.ts';
import type { Fields } from '../../support/kafka.ts';
import { numbered } from '../../support/test-store.ts';
import { recordsIn } from './decode.ts';
import { Client, isWaiting, LONG, openWorld } from './world.ts';

type Answer = [errorCode: number, logStartOffset: number, highWatermark: number, values: string[]];

class SessionClient extends Client {
  id = 0;
  epoch = 0;

  /** The answers by topic, or the error of the whole request. */
  async next(offsets: Record<string, number> = {}, fields: Fields = {}, version = 12): Promise<Fields> {
    const topics = Object.entries(offsets).map(([topic, fetchOffset]) => ({
      topic,
      topicId: topic,
      partitions: [{ fetchOffset, partitionMaxBytes: 2 ** 20 }],
    }));
    const response = await this.call(FETCH, version, {
      sessionId: this.id,
      sessionEpoch: this.epoch,
      topics,
      ...fields,
    });
    if (response.errorCode !== 0) return response.errorCode;
    this.id = response.sessionId;
    this.epoch = this.id === 0 ? 0 : this.epoch + 1;
    const answers: Record<string, Answer> = {};
    for (const { topic, topicId, partitions } of response.responses) {
      const [{ errorCode, logStartOffset, highWatermark, records }] = partitions;
      const values = (await recordsIn(records)).map(({ value }) => String(value));
      answers[version < 13 ? topic : topicId] = [errorCode, logStartOffset, highWatermark, values];
    }
    return answers;
  }
}

function forgetting(topic: string): Fields {
  return { forgottenTopicsData: [{ topic, topicId: topic, partitions: [0, 9] }] };
}

for (const version of [7, 13]) {
  test(`a session of version ${version} lists only what has changed`, async (t) => {
    const world = await openWorld(t);
    const [first, second] = [await world.filled('a', 1, 1), await world.filled('b', 1, 1)];
    const key = async (name: string): Promise<string> => (version < 13 ? name : (await world.topics.require(name)).id);
    const [a, b] = [await key('a'), await key('b')];
    const client = new SessionClient(world);
    const next = (offsets = {}, fields = {}): Promise<Fields> => client.next(offsets, fields, version);
    assert.deepEqual(await next({ [a]: 0, [b]: 1 }), { [a]: [0, 0, 1, ['a']], [b]: [0, 0, 1, []] });
    assert.deepEqual(await next(), { [a]: [0, 0, 1, ['a']] });
    assert.deepEqual(await next({ [a]: 1 }), {});
    const waiting = next({}, LONG);
    assert.ok(await isWaiting(waiting));
    await second.append('x');
    assert.deepEqual(await waiting, { [b]: [0, 0, 2, ['x']] });
    await first.trim(1);
    assert.deepEqual(await next({}, forgetting(b)), { [a]: [0, 1, 1, []] });
    assert.deepEqual([await next({}, { ...LONG, ...forgetting(a) }), client.id], [{}, 0]);
  });
}

test('a wrong id, epoch or kind of topic is refused, and a full request ends the session', async (t) => {
  const world = await openWorld(t);
  await world.filled('a', 1);
  const client = new SessionClient(world);
  await client.next({ a: 1 });
  const sessionId = client.id;
  assert.equal(await client.next({}, { sessionId: sessionId - 1 }), CODES.FETCH_SESSION_ID_NOT_FOUND);
  for (const sessionEpoch of [2, -2])
    assert.equal(await client.next({}, { sessionEpoch }), CODES.INVALID_FETCH_SESSION_EPOCH);
  assert.equal(await client.next({}, {}, 13), CODES.FETCH_SESSION_TOPIC_ID_ERROR);
  assert.deepEqual(await client.next(), {});
  assert.deepEqual([await client.next({ a: 1 }, { sessionEpoch: -1 }), client.id], [{ a: [0, 0, 1, []] }, 0]);
  assert.equal(await client.next({}, { sessionId, sessionEpoch: 2 }), CODES.FETCH_SESSION_ID_NOT_FOUND);
});

test('beyond the bound fetches go on without a session, until an unused one ends', async (t) => {
  const world = await openWorld(t);
  const { memory } = world.fetcher;
  for (const name of ['a', 'b', 'c']) await world.filled(name, 1, 1);
  memory.interestRoom = 2;
  const [first, second] = [new SessionClient(world), new SessionClient(world)];
  await first.next({ ['n'.repeat(256)]: 0 });
  assert.equal(first.id, 0);
  await first.next({ a: 1, b: 1 });
  assert.deepEqual([await second.next({ c: 0 }), second.id], [{ c: [0, 0, 1, ['c']] }, 0]);
  for (let turn = 0; turn < 2; turn += 1) {
    world.time.advance(SESSION_LIFETIME - 1);
    assert.deepEqual(await first.next(), {});
  }
  world.time.advance(SESSION_LIFETIME);
  assert.equal(await first.next(), CODES.FETCH_SESSION_ID_NOT_FOUND);
  await second.next({ c: 1 });
  assert.deepEqual((await second.next({ a: 0, b: 0 })).b, [0, 0, 1, ['b']]);
  assert.deepEqual([await second.next(), memory.interestRoom], [CODES.FETCH_SESSION_ID_NOT_FOUND, 2]);
  const waiting = new SessionClient(world);
  const fetching = waiting.next({ a: 1 }, LONG);
  waiting.ending.abort();
  await fetching;
  assert.equal(memory.interestRoom, 2);
});

test('partitions that a full response leaves out get their turn without being named again', async (t) => {
  const world = await openWorld(t);
  for (const name of ['a', 'b', 'c']) await world.filled(name, 5, 1);
  const client = new SessionClient(world);
  await client.next({ a: 0, b: 0, c: 0 }, { maxBytes: 1 });
  const served: string[] = [];
  for (const moved of [{ a: 1 }, { b: 1 }, { c: 1 }])
    served.push(...Object.keys(await client.next(moved, { maxBytes: 1 })));
  assert.deepEqual(served, ['b', 'c', 'a']);
});

test('a partition that gets a record while others have a backlog is served within one round', async (t) => {
  const world = await openWorld(t);
  const late = await world.store.stream('late');
  for (const name of ['a', 'b']) await world.filled(name, 10, 1);
  const offsets = { late: 0, a: 0, b: 0 };
  for (let turn = 0; turn < 4; turn += 1) {
    const answers = await world.client.fetch(offsets, { maxBytes: 1 });
    for (const name of ['late', 'a', 'b'] as const) offsets[name] += Number(answers[name].offsets.length);
    if (turn === 0) await late.append('x');
  }
  assert.deepEqual(offsets, { late: 1, a: 2, b: 1 });
});

test('after any changes, a kept connection knows what a new one is told', async (t) => {
  const world = await openWorld(t);
  const random = new SeededRandom(227);
  const names = numbered(3, 's');
  const offsets = Object.fromEntries(names.map((name) => [name, 0]));
  const [incremental, full] = [new SessionClient(world), new SessionClient(world)];
  const view: Record<string, Answer> = await incremental.next(offsets);
  for (let step = 0; step < 120; step += 1) {
    const name = names[random.below(names.length)]!;
    const stream = await world.store.stream(name);
    const { firstOffset, nextOffset } = await stream.info();
    const action = random.below(10);
    const moved = action < 4 ? { [name]: nextOffset } : {};
    if (action === 4) await world.store.deleteStream(name);
    else if (action === 5) await stream.trim(nextOffset);
    else if (action === 6 && nextOffset > firstOffset + 1) await stream.truncate({ after: firstOffset });
    else if (action > 6) await stream.appendMany(numbered(2, `${step}-`));
    for (const answer of Object.values(view)) answer[3] = [];
    Object.assign(view, await incremental.next(moved));
    const listed = await full.next(Object.assign(offsets, moved), { sessionEpoch: -1 });
    const fresh = new SessionClient(world);
    const expected = await fresh.next(offsets);
    fresh.ending.abort();
    assert.deepEqual([view, listed], [expected, expected], `step ${step}`);
  }
});

test('a fetch of many unknown partitions answers all, serves the known one and gets no session', async (t) => {
  const world = await openWorld(t);
  await world.filled('a', 1, 1);
  const partitions = Array.from({ length: 2_000 }, (_, partition) => ({ partition, partitionMaxBytes: 1_000 }));
  const topics = ['a', 'missing'].map((topic) => ({ topic, partitions }));
  const { sessionId, responses } = await world.client.call(FETCH, 12, { ...LONG, sessionEpoch: 0, topics });
  const [known, ...others] = responses.flatMap((topic: Fields) => topic.partitions);
  assert.deepEqual([sessionId, (await recordsIn(known.records)).length, others.length], [0, 1, 3_999]);
  assert.ok(others.every(({ errorCode }: Fields) => errorCode === CODES.UNKNOWN_TOPIC_OR_PARTITION));
});
