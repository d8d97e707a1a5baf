/** Calls on a stream that are made without waiting for the ones before. */
import assert from 'node:assert/strict';
import { suite, test, type TestContext } from 'node:test';
import { storeBehindOutages } from '../support/full-ring.ts';
import { collectGarbage, usedBytes } from '../support/garbage.ts';
import { coded, openStore, StoreFolder, texts } from '../support/test-store.ts';
import { patientStore } from './patient-store.ts';

for (const isFull of [false, true]) {
  /** A log of three records; `together` makes its calls, with room in the ring or without. */
  async function logOf(t: TestContext) {
    const { store, fill, recover } = await storeBehindOutages(t);
    const [log, other] = [await store.stream('log'), await store.stream('other')];
    await log.appendMany(['kept', 'stale', 'stale']);
    const together = <T extends readonly unknown[] | []>(calls: () => T) => {
      if (isFull) fill();
      const made = Promise.all(calls());
      recover();
      return made;
    };
    return { store, log, other, together };
  }

  suite(isFull ? 'while the ring is full' : 'with room in the ring', () => {
    test('appends of every kind follow a truncation, with the bytes they had at the call', async (t) => {
      const { log, together } = await logOf(t);
      const bytes = Buffer.from('a');
      const [, ...offsets] = await together(() => [
        log.truncate({ after: 0 }),
        log.append(bytes),
        log.appendMany([bytes.fill('b')]),
        log.append(bytes.fill('c'), { expectedOffset: 3, headers: [['h', 'v']] }),
        log.appendMany([bytes.fill('d')], { expectedOffset: 4 }),
        log.json().append(1),
      ]);
      assert.deepEqual(offsets, [1, 2, 3, 4, 5]);
      assert.deepEqual(await texts(log.read()), ['kept', 'a', 'b', 'c', 'd', '1']);
      assert.deepEqual((await log.get(3))?.headers, [['h', Buffer.from('v')]]);
    });

    test('a batch follows a truncation whole, and later appends to its other streams follow the batch', async (t) => {
      const { store, log, other, together } = await logOf(t);
      const answers = await together(() => [
        log.truncate({ after: 0 }),
        store.batch().append(log, ['half']).append(other, ['other half']).commit(),
        other.append('later'),
      ]);
      assert.deepEqual(answers, [undefined, [1, 0], 1]);
      assert.deepEqual(await texts(log.read()), ['kept', 'half']);
    });

    test('truncations, appends, trims and offsets alternate', async (t) => {
      const { log, together } = await logOf(t);
      await together(() => [
        log.truncate({ after: 1 }),
        log.append('cut'),
        log.truncate({ after: 0 }),
        log.appendMany(['a', 'b', 'c', 'd']),
        log.storeOffset('billing', 4),
        log.trim(4),
      ]);
      assert.deepEqual(await texts(log.read()), ['d']);
      assert.equal(await log.queryOffset('billing'), 4);
    });

    test('a truncation below an earlier trim is refused, and the calls behind it go on', async (t) => {
      const { log, together } = await logOf(t);
      const [, , offset] = await together(() => [
        log.trim(2),
        assert.rejects(log.truncate({ after: 0 }), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE')),
        log.append('new'),
      ]);
      assert.equal(offset, 3);
    });

    test('a trim follows the append that replaces its records', async (t) => {
      const { log, together } = await logOf(t);
      const ended: string[] = [];
      await together(() => [
        log.append('snapshot').then(() => ended.push('append')),
        log.trim(3).then(() => ended.push('trim')),
      ]);
      assert.deepEqual(ended, ['append', 'trim']);
    });

    test('a trim never takes the records of later appends', async (t) => {
      const { log, together } = await logOf(t);
      await together(() => [assert.rejects(log.trim(4), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE')), log.append('new')]);
      assert.equal((await log.info()).records, 4);
    });
  });
}

test('calls on other streams do not wait for a truncation', async (t) => {
  const store = await openStore(t);
  const [log, other] = [await store.stream('log'), await store.stream('other')];
  const calls = [log.truncate({ after: -1 }), other.append('at once')];
  assert.equal(store.stats().ring?.streams, 1);
  await Promise.all(calls);
});

for (const options of [{}, { wal: false as const, diskless: { interval: 1 } }]) {
  const mode = 'wal' in options ? 'without a WAL' : 'with a WAL';

  test(`an offset that is stored after its deletion stays, ${mode}`, async (t) => {
    const log = await (await openStore(t, options)).stream('log');
    await log.appendMany(['a', 'b']);
    await log.storeOffset('billing', 0, { durable: true });
    await Promise.all([log.deleteOffset('billing'), log.storeOffset('billing', 1)]);
    assert.equal(await log.queryOffset('billing'), 1);
  });

  test(`offsets are stored and deleted in order, whether or not they need a lookup, ${mode}`, async (t) => {
    const log = await (await openStore(t, options)).stream('log');
    await log.append('a');
    await log.storeOffset('billing', 0);
    await log.append('b');
    await Promise.all([log.storeOffset('billing', 1), log.storeOffset('billing', 0)]);
    assert.equal(await log.queryOffset('billing'), 0);
    await log.append('c');
    const [, wasKnown] = await Promise.all([log.storeOffset('audit', 2), log.deleteOffset('audit')]);
    assert.deepEqual([wasKnown, await log.queryOffset('audit')], [true, undefined]);
  });

  test(`deleteOffset follows a batch, and holds up no other call, ${mode}`, async (t) => {
    const store = await openStore(t, options);
    const log = await store.stream('log');
    await log.append('a');
    const batch = store.batch().append(log, ['b']).storeOffset(log, 'billing', 1).commit();
    const calls = [batch, log.deleteOffset('billing', { durable: true }), log.storeOffset('audit', 0)];
    assert.equal(await log.queryOffset('audit'), 0);
    await Promise.all(calls);
    assert.equal(await log.queryOffset('billing'), undefined);
  });

  test(`an append after deleteStream is refused, and one before it is not, ${mode}`, async (t) => {
    const { store } = await patientStore(t, options);
    const log = await store.stream('log');
    const [before, deleted, after] = [log.append('a'), store.deleteStream('log'), log.append('b')];
    const made = store.stream('log');
    await assert.rejects(after, coded('ERR_MILLRACE_STREAM_NOT_FOUND'));
    assert.equal(await deleted, true);
    assert.equal(await before, 0);
    assert.equal(await (await made).append('c'), 0);
  });
}

test('close stores the calls that wait for a truncation, and refuses later ones', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const log = await store.stream('log');
  await log.appendMany(['kept', 'stale']);
  const calls = [log.truncate({ after: 0 }), log.append('new'), log.storeOffset('billing', 1), store.close()];
  await assert.rejects(log.append('late'), coded('ERR_MILLRACE_CLOSED'));
  await Promise.all(calls);
  const again = await (await folder.open()).stream('log');
  assert.deepEqual(await texts(again.read()), ['kept', 'new']);
  assert.equal(await again.queryOffset('billing'), 1);
});

test('an outage does not hold up close for a truncation that waits for room', async (t) => {
  const { store, fill } = await storeBehindOutages(t);
  const log = await store.stream('log');
  fill();
  const calls = [log.truncate({ after: -1 }), log.append('new')];
  await Promise.all([store.close(), ...calls.map((call) => assert.rejects(call, coded('ERR_MILLRACE_UNAVAILABLE')))]);
});

test('appends behind a truncation are bounded, and a signal withdraws them', async (t) => {
  const { store, fill, recover } = await storeBehindOutages(t);
  const log = await store.stream('log');
  fill();
  const truncated = log.truncate({ after: -1 });
  const stop = new AbortController();
  const appends = Array.from({ length: 40 }, () => log.append(Buffer.alloc(10_000), { signal: stop.signal }));
  const outcomes = Promise.allSettled(appends);
  await assert.rejects(appends.at(-1)!, coded('ERR_MILLRACE_QUEUE_FULL'));
  stop.abort();
  await outcomes;
  const kept = log.append('kept');
  recover();
  await Promise.all([truncated, kept]);
  assert.deepEqual(await texts(log.read()), ['kept']);
});

test('the appends of the server and the CLI follow a truncation too', async (t) => {
  const log = await (await openStore(t)).stream('log');
  await log.appendMany(['kept', 'stale']);
  await Promise.all([log.truncate({ after: 0 }), log.appendOrThrow(['new'])]);
  assert.deepEqual(await texts(log.read()), ['kept', 'new']);
});

test('close stores an offset that waits for its record to find room', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const log = await store.stream('log');
  const records = Array.from({ length: 20 }, () => Buffer.alloc(10_000));
  await Promise.all([log.appendMany(records), log.storeOffset('billing', 19), store.close()]);
  const reopened = await (await folder.open()).stream('log');
  assert.equal((await reopened.info()).nextOffset, 20);
  assert.equal(await reopened.queryOffset('billing'), 19);
});

suite('while a truncation waits for room in an outage', () => {
  async function waiting(t: TestContext) {
    const { store, fill } = await storeBehindOutages(t);
    const [log, other] = [await store.stream('log'), await store.stream('other')];
    for (const stream of [log, other]) await stream.appendMany(['kept', 'stale']);
    fill();
    log.truncate({ after: 0 }).catch(() => undefined);
    return { store, log, other };
  }

  test('offsets that it cannot truncate are stored, and wrong ones elsewhere are refused', async (t) => {
    const { log, other } = await waiting(t);
    await log.storeOffset('billing', 0);
    assert.equal(await log.queryOffset('billing'), 0);
    await assert.rejects(other.storeOffset('billing', 999), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
  });

  test('its stream can be deleted', async (t) => {
    const { store } = await waiting(t);
    assert.equal(await store.deleteStream('log'), true);
  });

  test('aborted calls keep neither memory nor the other streams of a batch', async (t) => {
    const { store, log, other } = await waiting(t);
    const usedAfterAborts = async (): Promise<number> => {
      for (let attempt = 0; attempt < 2_000; attempt += 1) {
        const stop = new AbortController();
        const given = store.batch().append(log, ['x']).storeOffset(other, 'billing', 0).commit({ signal: stop.signal });
        stop.abort();
        await given.catch(coded('ERR_MILLRACE_ABORTED'));
      }
      collectGarbage();
      return usedBytes();
    };
    // The heap may settle only in the third round.
    for (let round = 0; round < 2; round += 1) await usedAfterAborts();
    const before = await usedAfterAborts();
    assert.ok((await usedAfterAborts()) - before < 2_000 * 500);
    await other.storeOffset('billing', 1);
  });
});

test('a trim is durable only after the appends before it, and is not refused for a later deletion', async (t) => {
  const store = await openStore(t, { wal: {} });
  const log = await store.stream('log');
  await log.append('event');
  const ended: string[] = [];
  const snapshot = log.append(Buffer.alloc(8 * 2 ** 20)).then(() => ended.push('append'));
  await Promise.all([snapshot, log.trim(1).then(() => ended.push('trim')), store.deleteStream('log')]);
  assert.deepEqual(ended, ['append', 'trim']);
});
