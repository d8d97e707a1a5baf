/** Consumers of a shared store. Stores that are opened separately share only the database and the objects. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, before, suite, test, type TestContext } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import pg from 'pg';
import { Session } from '../../../src/backends/postgres/session.ts';
import type { Timers } from '../../../src/base/timers.ts';
import { restore, type StreamRecord } from '../../../src/index.ts';
import { postgres, type PostgresOptions } from '../../../src/postgres.ts';
import { CONSUMER_NAME_PREFIX } from '../../../src/record/consumer-state.ts';
import { ConsumerSource } from '../../../src/store/consumer-source.ts';
import { atEnd } from '../../support/at-end.ts';
import { until } from '../../support/child-processes.ts';
import { startKafka } from '../../support/kafka.ts';
import { shortOrLong } from '../../support/length.ts';
import { newSchema } from '../../support/postgres-coordinators.ts';
import { findPostgres, fromVersion, PostgresServer } from '../../support/postgres-server.ts';
import { coded, numbered, StoreFolder, texts } from '../../support/test-store.ts';
import { countsOf, drain, fail, hang, HOUR, keyed, leaveWaiting, ownStreams, start } from '../running.ts';
import { sourceOf } from '../workload.ts';
import { checkKills } from './kills.ts';
import { hurried, openAt } from './place.ts';

const found = findPostgres();
const KINDS = ['stream', 'feed'] as const;
let server: PostgresServer;

function newStore(t: TestContext, options: PostgresOptions = {}) {
  const place = { dir: new StoreFolder(t).dir, database: { ...server.options, ...options, schema: newSchema() } };
  const join = async (sleep?: Timers['sleep']) => {
    const store = await openAt(place, sleep);
    atEnd(t, () => store.close());
    store.pauseCompaction();
    return { store, stream: await store.stream('s') };
  };
  return { place, join };
}

function newGate() {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

/** A running consumer sleeps between its looks for newcomers, and between retries. */
function countSleeps() {
  let count = 0;
  const sleep: Timers['sleep'] = (...given) => hurried(...given).then(() => void (count += 1));
  const pass = (more: number, end = count + more) => until(`${more} sleeps`, () => Promise.resolve(count >= end));
  return { sleep, pass };
}

suite('consumers on PostgreSQL', { skip: 'missing' in found && found.missing }, () => {
  before(async () => {
    assert.ok('bin' in found);
    server = await PostgresServer.start(found.bin, { autovacuum: 'off' });
  });
  after(() => server.stop());

  for (const kind of shortOrLong(KINDS.slice(1), [...KINDS]))
    test(`a ${kind} is consumed whole and in order through kills`, (t) => checkKills(t, newStore(t).place, kind));
  test('a second instance is refused while an idle or a busy first goes on', refusesSecond);
  test('a newcomer sees its answer although another one has asked since', seesAnswer);
  for (const isBusy of [false, true])
    test(`a stalled instance is taken over while it is ${isBusy ? 'busy' : 'idle'}`, (t) => takesOver(t, isBusy));
  test('an idle consumer writes nothing, also while records wait', rests);
  test('a consumer waits through a crash of the database, and repeats nothing', outlastsOutage);
  for (const kind of shortOrLong(KINDS.slice(0, 1), [...KINDS])) {
    test(`another process deletes the ${kind}: the consumer ends, and its state goes`, (t) => endsWithSource(t, kind));
    test(`another process sets a deadline: the consumer of a ${kind} keeps no copy`, (t) => obeysDeadline(t, kind));
  }
  test('a process that has seen no consumer erases the copies before it sets a deadline', erasesFirst);
  test('closing does not overtake a new deadline', (t) => closesAfterDeadline(t, false));
  test('no deadline is set if closing keeps the copies from being erased', (t) => closesAfterDeadline(t, true));
  test('waiting records are in no count, listing, feed or list of topics', hides);
  for (const locale of shortOrLong(['en-u-ka-shifted'], ['en-u-ka-shifted', 'en-US', 'da-u-kn-ka-shifted']))
    test(`consumers are found without reading idle streams, in the collation ${locale}`, fromVersion(15), (t) =>
      looksUp(t, locale),
    );
  test('waiting records survive the replica and a move to a shared store', survivesMove);
  test('the unchanged offset replays through a backup, and from another process', replaysAfterMove);
});

async function refusesSecond(t: TestContext): Promise<void> {
  const [{ join }, looks, seen] = [newStore(t), countSleeps(), [] as string[]];
  const { stream } = await join(looks.sleep);
  // However slow the machine is, the first instance gets its turns to answer.
  const other = await join(() => looks.pass(1));
  let isBusy = true;
  const first = start(t, stream, ({ value }) => seen.push(String(value)));
  const refused = () => assert.rejects(start(t, other.stream, fail).ended, coded('ERR_MILLRACE_LOCKED', 'running'));
  await first.shows(stream, { lag: 0 });
  await refused();
  const produce = async (): Promise<void> => {
    for (let index = 0; isBusy; index += 1) await stream.append(`record ${index}`, { key: 'a' });
  };
  const intrude = first.when(() => seen.length > 2).then(refused);
  await Promise.all([produce(), intrude.finally(() => (isBusy = false))]);
  const offset = await stream.append('last', { key: 'a' });
  await first.shows(stream, { offset, lag: 0, deadLetters: 0 });
  await first.stop();
  assert.deepEqual(seen, [...numbered(offset), 'last']);
}

async function seesAnswer(t: TestContext): Promise<void> {
  const [{ join }, looks, asleep, asked, end] = [newStore(t), countSleeps(), newGate(), newGate(), newGate()];
  const stalling = (reached: () => void) =>
    Promise.resolve()
      .then(reached)
      .then(() => end.opened);
  let hasAnswered = false;
  const owner = await join((...given) => (hasAnswered ? stalling(asleep.open) : looks.sleep(...given)));
  const second = await join(() => stalling(asked.open));
  const first = await join(async () => {
    if (hasAnswered) return;
    await looks.pass(2);
    hasAnswered = true;
    await asleep.opened;
    start(t, second.stream, fail);
    await asked.opened;
  });
  await start(t, owner.stream, fail).shows(owner.stream, { lag: 0 });
  await assert.rejects(start(t, first.stream, fail).ended, coded('ERR_MILLRACE_LOCKED')).finally(end.open);
}

async function takesOver(t: TestContext, isBusy: boolean): Promise<void> {
  const [{ join }, stall, work, asleep] = [newStore(t), newGate(), newGate(), newGate()];
  const stalled = await join((...given) => {
    asleep.open();
    return stall.opened.then(() => hurried(...given));
  });
  const { store, stream } = await join();
  const values = isBusy ? ['a0', 'a1'] : [];
  await stream.appendMany(keyed('done', ...values));
  const handler = ({ offset }: StreamRecord) => offset === 0 || work.opened.then(fail);
  const first = start(t, stalled.stream, handler, { attempts: 1 });
  for (const gate of [work, stall]) atEnd(t, gate.open);
  await first.shows(stream, { offset: Number(isBusy), lag: values.length });
  await asleep.opened;
  const state = await new ConsumerSource(stream).openPart('c', 'state');
  const earlier = (await state.info()).nextOffset;
  const seen: string[] = [];
  const second = start(t, stream, ({ value }) => seen.push(String(value)));
  await second.when(async () => (await state.info()).nextOffset > earlier + 1);
  // A busy one learns of it from its next save, and an idle one from its next look.
  (isBusy ? work : stall).open();
  await assert.rejects(first.ended, coded('ERR_MILLRACE_LEASE_LOST', 'taken over'));
  await second.shows(stream, { offset: await stream.append('a2', { key: 'a' }), lag: 0, deadLetters: 0 });
  await second.stop();
  assert.deepEqual([seen, await texts((await store.stream('dead.s.c')).read())], [[...values, 'a2'], []]);
}

async function rests(t: TestContext): Promise<void> {
  const looks = countSleeps();
  const { stream } = await newStore(t).join(looks.sleep);
  await stream.appendMany(keyed('a0', 'a1', 'b0'));
  const consumer = start(t, stream, ({ offset }) => offset > 0 || fail(), { backoff: () => HOUR });
  await consumer.shows(stream, { offset: 2, waiting: 2 });
  // Only a transaction that writes takes an id. The store's own rare writes may spoil a try.
  const nextId = async () => JSON.stringify(await server.query('SELECT pg_snapshot_xmax(pg_current_snapshot())'));
  for (let tries = 1; ; tries += 1) {
    const earlier = await nextId();
    await looks.pass(20);
    if ((await nextId()) === earlier) break;
    assert.ok(tries < 5, 'it keeps writing');
  }
}

async function outlastsOutage(t: TestContext): Promise<void> {
  const [retries, outage, seen] = [countSleeps(), newGate(), [] as string[]];
  const { store, stream } = await newStore(t).join(retries.sleep);
  store.on('error', () => undefined);
  await stream.appendMany(keyed(...numbered(10), 'bad'));
  await leaveWaiting(t, stream, 11);
  let running = 0;
  const handler = async ({ value }: StreamRecord) => {
    running += 1;
    await outage.opened;
    return String(value) === 'bad' ? fail() : seen.push(String(value));
  };
  const consumer = start(t, stream, handler, { concurrency: 2, attempts: Infinity, backoff: () => false });
  await consumer.when(() => running === 2);
  await server.halt('immediate').finally(outage.open);
  await Promise.race([retries.pass(20), consumer.ended]).finally(() => server.restart());
  await consumer.when(() => seen.length === 10);
  await consumer.shows(stream, { offset: await stream.append('record 10'), lag: 0, deadLetters: 1 });
  await consumer.stop();
  assert.deepEqual([seen, await texts((await store.stream('dead.s.c')).read())], [numbered(11), ['bad']]);
}

async function endsWithSource(t: TestContext, kind: 'stream' | 'feed'): Promise<void> {
  const { join } = newStore(t);
  const [{ store, stream }, other] = [await join(), await join()];
  const source = await sourceOf(store, kind);
  await stream.append('a');
  const consumer = start(t, source, fail, { backoff: () => HOUR });
  await consumer.shows(source, { waiting: 1 });
  assert.equal((await ownStreams(other.store)).length, 2);
  await (kind === 'feed' ? other.store.deleteFeed('f') : other.store.deleteStream('s'));
  await assert.rejects(consumer.ended, { code: 'ERR_MILLRACE_STREAM_NOT_FOUND' });
  assert.deepEqual(await ownStreams(other.store), []);
}

async function obeysDeadline(t: TestContext, kind: 'stream' | 'feed'): Promise<void> {
  const { join } = newStore(t);
  const [{ store, stream }, other] = [await join(), await join()];
  const source = await sourceOf(store, kind);
  await stream.appendMany(keyed('a-before'));
  const consumer = start(t, source, (record, call) => (call.attempt === 1 ? fail() : hang(record, call)), {
    concurrency: 2,
    backoff: () => 100,
  });
  await consumer.shows(source, { waiting: 1 });
  const copies = await new ConsumerSource(await sourceOf(other.store, kind)).openPart('c', 'copies');
  assert.match((await texts(copies.read())).join(), /a-before/);
  await other.stream.configure({ deletionDeadline: 1_000 });
  await other.stream.appendMany(keyed('a-after', 'a-kept'));
  await consumer.shows(source, { waiting: 3 });
  assert.deepEqual([await texts(copies.read()), copies.config.deletionDeadline], [[], 1_000]);
  await consumer.stop();
  await other.stream.trim(2);
  assert.deepEqual(await drain(t, source), {
    values: ['a-kept'],
    gaps: [
      [0, 1],
      [1, 2],
    ],
  });
}

async function erasesFirst(t: TestContext): Promise<void> {
  const { join } = newStore(t);
  const [{ store, stream }, other] = [await join(), await join()];
  const feed = await sourceOf(store, 'feed');
  await stream.append('x');
  await leaveWaiting(t, feed, 1);
  const { coordinator } = other.stream.readParts().context;
  const configure = coordinator.configureStream.bind(coordinator);
  t.mock.method(coordinator, 'configureStream', async (...given: Parameters<typeof configure>) => {
    const changed = await configure(...given);
    if (given[0] === stream.streamId) throw new Error('the process ends here');
    return changed;
  });
  await assert.rejects(other.stream.configure({ deletionDeadline: 1_000 }), /the process ends here/);
  assert.deepEqual(await texts((await new ConsumerSource(feed).openPart('c', 'copies')).read()), []);
}

async function closesAfterDeadline(t: TestContext, hasCopies: boolean): Promise<void> {
  const { join } = newStore(t);
  const [{ store, stream }, other] = [await join(), await join()];
  await stream.append('x');
  if (hasCopies) await leaveWaiting(t, await sourceOf(other.store, 'feed'), 1);
  const { context } = stream.readParts();
  const [{ coordinator }, lane, closed] = [context, context.writer(), once(store, 'close')];
  const [list, searching] = [coordinator.streams.bind(coordinator), newGate()];
  let searches = 0;
  t.mock.method(coordinator, 'streams', async (...given: Parameters<typeof list>) => {
    if (given[0]?.prefix === CONSUMER_NAME_PREFIX && searches++ === 0) {
      searching.open();
      await setTimeout(500);
      // If closing has not waited, it wins however slow it is.
      if (lane.failure !== undefined) await closed;
    }
    return list(...given);
  });
  const configured = stream.configure({ deletionDeadline: 1_000 });
  const ended = hasCopies ? assert.rejects(configured, coded('ERR_MILLRACE_CLOSED')) : configured;
  await Promise.all([ended, searching.opened.then(() => store.close())]);
  assert.equal((await join()).stream.config.deletionDeadline, hasCopies ? undefined : 1_000);
}

async function hides(t: TestContext): Promise<void> {
  const { join } = newStore(t);
  const [{ stream }, { store }] = [await join(), await join()];
  const early = await store.feed('early', { prefix: '' });
  await stream.append('x');
  await leaveWaiting(t, stream, 1);
  for (const feed of [early, await store.feed('late', { prefix: '' })])
    assert.deepEqual(await texts(feed.read()), ['x']);
  assert.deepEqual([await store.streamCount(), await store.streams({ prefix: '/' })], [2, []]);
  const listings = [await store.streams(), await store.streams({ limit: 2 })];
  const client = await (await startKafka(t, { host: '127.0.0.1' }, store)).connect();
  const { topics } = await client.call<{ topics: { name: string }[] }>('Metadata', 1, { topics: null });
  for (const listed of [...listings, topics])
    assert.deepEqual(listed.map(({ name }) => name).sort(), ['dead.s.c', 's']);
  assert.deepEqual((await store.verify()).problems, []);
}

async function looksUp(t: TestContext, locale: string): Promise<void> {
  const database = newSchema();
  await server.query(`CREATE DATABASE ${database} TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE '${locale}'`);
  const { place, join } = newStore(t, { database });
  const { stream } = await join();
  await stream.append('x');
  await leaveWaiting(t, stream, 1);
  const admin = new pg.Client({ ...server.options, database });
  await admin.connect();
  atEnd(t, () => admin.end());
  assert.equal((await admin.query("SELECT WHERE 'a' < 'B'")).rowCount, 1);
  const { mock: lists } = t.mock.method(Session.prototype, 'list');
  for (const [from, to] of [
    [1_001, 2_000],
    [2_001, 11_000],
  ]) {
    await admin.query(`SET search_path = ${place.database.schema};
      INSERT INTO streams SELECT copy.* FROM streams AS model, generate_series(${from}, ${to}) AS id,
        jsonb_populate_record(model, jsonb_build_object('stream_id', id, 'name', chr(97 + id % 26) || id)) AS copy
        WHERE model.name = 's'; ANALYZE streams`);
    lists.resetCalls();
    assert.deepEqual(await countsOf(stream), [{ reference: 'c', offset: 0, lag: 1, waiting: 1, deadLetters: 0 }]);
    await stream.storeOffset('c', 0, { durable: true });
    // The listing finds both streams of the consumer, and the write of its offset one.
    for (const [end, rows] of [
      ['/of-\\d+/$', 2],
      ['copies$', 1],
    ] as const) {
      const found = lists.calls.find((call) => call.arguments[1]?.some((value) => new RegExp(end).test(String(value))));
      const [text, values] = found!.arguments;
      const plan = JSON.stringify((await admin.query(`EXPLAIN ANALYZE ${text}`, [...values!])).rows);
      assert.match(plan, new RegExp(`Index Scan[^"]*actual[^"]*rows=${rows}\\b`));
      assert.doesNotMatch(plan, /Rows Removed/);
    }
  }
}

async function replaysAfterMove(t: TestContext): Promise<void> {
  const [folder, { place, join }] = [new StoreFolder(t), newStore(t)];
  const local = await folder.open();
  const stream = await local.stream('s');
  await stream.appendMany(keyed('a', 'b', 'c'));
  const interrupt = async (source: typeof stream) => {
    const seen: number[] = [];
    const consumer = start(
      t,
      source,
      (record, call) => (record.offset === 1 ? hang(record, call) : seen.push(record.offset)),
      { concurrency: 3 },
    );
    await consumer.when(() => seen.includes(2));
    await consumer.stop();
  };
  await interrupt(stream);
  await stream.storeOffset('c', 0);
  await local.backup(`${folder.dir}-backup`);
  await restore(`${folder.dir}-backup`, { coordinator: postgres(place.database), objects: place.dir });
  const [worker, operator] = [await join(), await join()];
  // This ends only if the last record runs again.
  await interrupt(worker.stream);
  await operator.store.batch().storeOffset(operator.stream, 'c', 0).commit();
  assert.deepEqual((await drain(t, worker.stream)).values, ['b', 'c']);
}

async function survivesMove(t: TestContext): Promise<void> {
  const [folder, { place, join }] = [new StoreFolder(t), newStore(t)];
  const [target, dir] = [`${folder.dir}-target`, `${folder.dir}-restored`];
  const local = await folder.open({ replica: { target, interval: HOUR } });
  const stream = await local.stream('s');
  await stream.appendMany(keyed(...numbered(12)));
  for (const kind of KINDS) await leaveWaiting(t, await sourceOf(local, kind), 12);
  await stream.trim(12);
  await local.replicated();
  // Before the close, the replica has a part of the state only as frames of the WAL.
  await restore(target, dir);
  await local.close();
  await restore(target, { coordinator: postgres(place.database), objects: place.dir });
  for (const store of [await folder.open({ dir }), (await join()).store]) {
    for (const kind of KINDS)
      assert.deepEqual(await drain(t, await sourceOf(store, kind)), { values: numbered(12), gaps: [] });
    assert.deepEqual([await store.streamCount(), (await store.verify()).problems], [3, []]);
  }
}
