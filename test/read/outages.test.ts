/** Followers wait for a service that cannot be reached, and for nothing else. */
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { rmSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { type ErrorCode, MillraceError, type ReadFrom } from '../../src/index.ts';
import { until } from '../support/child-processes.ts';
import { failedAttempts, Followed } from '../support/followed.ts';
import { coded, collect, numbered } from '../support/test-store.ts';
import { watchedStores } from '../support/watched-stores.ts';

function failing(code: ErrorCode): () => Promise<never> {
  return () => Promise.reject(new MillraceError(code, 'the database says no'));
}

const STARTS: readonly (readonly [ReadFrom, number])[] = [
  ['first', 0],
  [1, 1],
  [{ timestamp: 1 }, 1],
  [{ reference: 'consumer' }, 2],
  ['next', 3],
];

for (const service of ['findManyRuns', 'listOffsets', 'trackedOffsets', 'objects']) {
  test(`followers start where they should after an outage of ${service}`, async (t) => {
    const world = await watchedStores(t);
    const [written, read] = [await world.writer.stream('s'), await world.reader.stream('s')];
    for (const [timestamp, value] of numbered(3).entries()) await written.append(value, { timestamp });
    await written.storeOffset('consumer', 1, { durable: true });
    if (service === 'objects') writeFileSync(world.outage, '');
    world.disturb = (name) => (name === service ? failing('ERR_MILLRACE_UNAVAILABLE')() : undefined);
    const followers = STARTS.map(([from]) => new Followed(read, { from }));
    coded('ERR_MILLRACE_UNAVAILABLE')(await failedAttempts(world.reader, 2, followers));
    await written.append('record 3');
    rmSync(world.outage, { force: true });
    world.disturb = () => undefined;
    await Promise.all(followers.map((follower) => follower.receives('record 3')));
    assert.deepEqual(
      followers.map(({ values }) => values),
      STARTS.map(([, offset]) => numbered(4).slice(offset)),
    );
  });
}

for (const from of ['next', 'last'] as const) {
  test(`a follower from ${from} misses nothing while it waits behind a lookup that hangs`, async (t) => {
    const world = await watchedStores(t);
    const [written, read] = [await world.writer.stream('s'), await world.reader.stream('s')];
    let release = (): void => undefined;
    const held = new Promise<void>((resolve) => (release = resolve));
    world.disturb = (name) => (name === 'findManyRuns' ? held : undefined);
    const early = new Followed(read);
    await until('a lookup', async () => world.calls.includes('findManyRuns'));
    const late = new Followed(read, { from });
    await world.rounds(1);
    for (const value of numbered(2)) await written.append(value);
    await world.rounds(12);
    release();
    await early.receives('record 1');
    await written.append('record 2');
    await late.receives('record 2');
    assert.deepEqual(late.values, numbered(3));
  });
}

test('a bound that is a duration counts back from the call, however long an outage lasts', async (t) => {
  const world = await watchedStores(t);
  const [written, read] = [await world.writer.stream('s'), await world.reader.stream('s')];
  world.disturb = failing('ERR_MILLRACE_UNAVAILABLE');
  const bounds = [{ from: { timestamp: '10ms' } }, { since: '10ms' }];
  const followers = bounds.map((options) => new Followed(read, options));
  await written.append('in the outage');
  const appendedAt = Date.now();
  await failedAttempts(world.reader, 2, followers);
  await until('the record to be older than the duration', async () => Date.now() > appendedAt + 10);
  world.disturb = () => undefined;
  await written.append('later', { timestamp: Date.now() + 60_000 });
  await Promise.all(followers.map((follower) => follower.receives('later')));
  for (const { values } of followers) assert.deepEqual(values, ['in the outage', 'later']);
});

test('a record from the future does not move the start of a follower that an outage has delayed', async (t) => {
  const world = await watchedStores(t);
  const [written, read] = [await world.writer.stream('s'), await world.reader.stream('s')];
  await written.append('old', { timestamp: Date.now() + 86_400_000 });
  world.disturb = failing('ERR_MILLRACE_UNAVAILABLE');
  const follower = new Followed(read, { from: 'next' });
  await failedAttempts(world.reader, 1, [follower]);
  world.disturb = () => undefined;
  await until('a delivery', async () => (await written.append('new')) > 0 && follower.values.length > 0);
  assert.ok(!follower.values.includes('old'));
});

test('in an outage, a consumer stores the offset of what it has read, and other reads fail', async (t) => {
  const world = await watchedStores(t);
  const [written, read] = [await world.writer.stream('s'), await world.reader.stream('s')];
  await written.appendMany(numbered(2));
  const follower = new Followed(read, {}, async (offset) => {
    if (offset === 0) world.disturb = failing('ERR_MILLRACE_UNAVAILABLE');
    await read.storeOffset('consumer', offset);
  });
  await failedAttempts(world.reader, 2, [follower]);
  await assert.rejects(collect(read.read()), coded('ERR_MILLRACE_UNAVAILABLE'));
  await written.append('record 2');
  world.disturb = () => undefined;
  await follower.receives('record 2');
  assert.deepEqual(follower.values, numbered(3));
  assert.equal(await read.queryOffset('consumer'), 2);
});

test('a refusal after an outage ends a follower, and so does a missing object', async (t) => {
  const world = await watchedStores(t);
  const [written, read] = [await world.writer.stream('s'), await world.reader.stream('s')];
  const refused = new Followed(read);
  await world.rounds(2);
  world.disturb = failing('ERR_MILLRACE_UNAVAILABLE');
  await failedAttempts(world.reader, 1, [refused]);
  world.disturb = failing('ERR_MILLRACE_REFUSED');
  coded('ERR_MILLRACE_REFUSED')(await refused.ended);
  world.disturb = () => undefined;
  await written.append('lost');
  rmSync(world.root, { recursive: true });
  for (const { ended } of [new Followed(read), new Followed(read)]) coded('ERR_MILLRACE_OBJECT_NOT_FOUND')(await ended);
});

const OUTAGES = { fails: failing('ERR_MILLRACE_UNAVAILABLE'), 'is silent': () => new Promise(() => undefined) };

for (const [kind, outage] of Object.entries(OUTAGES)) {
  test(`a signal, a return and closing end followers while the database ${kind}`, async (t) => {
    const world = await watchedStores(t, { readOnly: true });
    await world.writer.stream('s');
    const read = await world.reader.stream('s');
    world.disturb = outage;
    const stop = new AbortController();
    const [aborted, closed] = [new Followed(read, { signal: stop.signal }), new Followed(read)];
    const returned = read.read({ follow: true });
    const waiting = returned.next();
    await world.rounds(2);
    stop.abort();
    coded('ERR_MILLRACE_ABORTED')(await aborted.ended);
    await returned.return?.();
    assert.equal((await waiting).done, true);
    await world.reader.close();
    coded('ERR_MILLRACE_CLOSED')(await closed.ended);
  });
}

for (const how of ['abort', 'return'] as const) {
  test(`a subscriber that hears of an outage can ${how} a follower that has yet to find its start`, async (t) => {
    const world = await watchedStores(t, { readOnly: true });
    await world.writer.stream('s');
    const read = await world.reader.stream('s');
    world.disturb = failing('ERR_MILLRACE_UNAVAILABLE');
    const stop = new AbortController();
    const records = read.read({ follow: true, signal: stop.signal });
    const giveUp = (): void => (how === 'abort' ? stop.abort() : void records.return?.());
    subscribe('millrace:error', giveUp);
    t.after(() => unsubscribe('millrace:error', giveUp));
    if (how === 'abort') await assert.rejects(records.next(), coded('ERR_MILLRACE_ABORTED'));
    else assert.equal((await records.next()).done, true);
  });
}
