/** Batches, JSON views and the signs of having caught up, for streams and feeds alike. */
import assert from 'node:assert/strict';
import { suite, test, type TestContext } from 'node:test';
import { MillraceError } from '../../src/index.ts';
import { until } from '../support/child-processes.ts';
import { coded, collect, numbered, StoreFolder } from '../support/test-store.ts';

const WAL = { slots: 2, slotBytes: 4 * 1024 * 1024, flushInterval: 3_600_000 };

async function setUp(t: TestContext, kind: string, mode = 'WAL') {
  const folder = new StoreFolder(t);
  const store = await folder.open(mode === 'diskless' ? { wal: false, diskless: { interval: 1 } } : { wal: WAL });
  const feed = await store.feed('all', { prefix: 's' });
  const stream = await store.stream('s');
  const source = async () => {
    const reader = mode === 'read-only' ? await folder.open({ readOnly: true }) : store;
    return kind === 'feed' ? reader.feed('all') : reader.stream('s');
  };
  return { store, feed, stream, source };
}

for (const kind of ['stream', 'feed']) {
  for (const mode of ['WAL', 'diskless', 'read-only']) {
    suite(`a ${kind} of a ${mode} store`, () => {
      test('only the last batch of a backlog is caught up', async (t) => {
        const { store, stream, source } = await setUp(t, kind, mode);
        for (let part = 0; part < 3; part += 1) {
          await store.flush();
          await stream.appendMany(numbered(2_500, 'x'.repeat(500)));
        }
        const from = await source();
        for (const follow of [true, false]) {
          let count = 0;
          for await (const batch of from.readBatches({ follow, limit: 7_500 })) {
            assert.equal(batch.offset(0), count);
            count += batch.length;
            assert.equal(batch.caughtUp, count === 7_500);
          }
          assert.equal(count, 7_500);
        }
        for (const end of [{ limit: 9 }, { to: 7_499 }]) {
          for await (const batch of from.readBatches({ from: 7_490, follow: true, ...end })) assert.ok(!batch.caughtUp);
        }
      });

      test('onCaughtUp is called with nothing to read, and after the records of each look', async (t) => {
        const { store, stream, source } = await setUp(t, kind, mode);
        const seen: string[] = [];
        const onCaughtUp = async () => {
          seen.push('caught up');
          await stream.appendMany(['a', 'b']);
          await store.flush();
          seen.push('awaited');
        };
        const options = { from: { reference: 'new' }, follow: true, limit: 3, onCaughtUp };
        for await (const { value } of (await source()).read(options)) seen.push(String(value));
        assert.deepEqual(seen, ['caught up', 'awaited', 'a', 'b', 'caught up', 'awaited', 'a']);
      });
    });
  }

  suite(`a ${kind}`, () => {
    test('catches up although there is more after every batch', async (t) => {
      const { stream, source } = await setUp(t, kind);
      await stream.append('0');
      let [batches, calls] = [0, 0];
      for await (const batch of (await source()).readBatches({ follow: true, limit: 5, onCaughtUp: () => calls++ })) {
        assert.deepEqual([batch.caughtUp, calls], [true, batches++]);
        await stream.append('more');
      }
      assert.equal(batches, 5);
    });

    test('is caught up once when all records were removed, whatever wakes it', async (t) => {
      const { store, stream, source } = await setUp(t, kind);
      await stream.appendMany(numbered(1_000));
      await stream.trim(1_000);
      let calls = 0;
      const from = await source();
      const batches = from.json().readBatches({ follow: true, onCaughtUp: () => calls++ });
      const waiting = batches.next();
      await until('catching up', () => Promise.resolve(calls > 0));
      await from.storeOffset('other', 999, { durable: true });
      await store.flush();
      await batches.return(undefined);
      assert.deepEqual([(await waiting).done, calls], [true, 1]);
    });

    test('ends with the error of onCaughtUp, even if that looks like an outage', async (t) => {
      const from = await (await setUp(t, kind)).source();
      const error = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'the commit failed');
      const onCaughtUp = () => Promise.reject(error);
      await assert.rejects(from.readBatches({ follow: true, onCaughtUp }).next(), error);
      await assert.rejects(from.readBatches({ onCaughtUp }).next(), error);
      const wrong = { follow: true, onCaughtUp: 1 as never };
      assert.throws(() => from.read(wrong), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'onCaughtUp'));
    });

    test('gives JSON batches the records in front of an invalid one first', async (t) => {
      const { stream, source } = await setUp(t, kind);
      await stream.appendMany(['1', '2', 'x', '3', '4', 'y']);
      const view = (await source()).json<number>();
      const seen: string[] = [];
      const read = async (options: object) => {
        seen.length = 0;
        for await (const batch of view.readBatches(options)) {
          seen.push([...batch].map(({ value }) => value).join('') + (batch.caughtUp ? '!' : ''));
        }
        return seen;
      };
      await assert.rejects(read({ from: 3 }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'offset 5', `${kind}.read()`));
      assert.deepEqual(seen, ['34']);
      assert.deepEqual(await read({ onInvalid: 'skip' }), ['1234!']);
      assert.equal((await read({ onInvalid: 'skip', limit: 3 })).join(''), '123');
      const onInvalid = ({ value }: { value: Buffer }) => seen.push(String(value));
      assert.deepEqual(await read({ onInvalid }), ['12', 'x', '34!', 'y']);
      const stop = new AbortController();
      await assert.rejects(read({ signal: stop.signal, onInvalid: () => stop.abort() }), coded('ERR_MILLRACE_ABORTED'));
      assert.deepEqual(seen, ['12']);
    });
  });
}

test("a feed's batch is caught up when only removed records follow it", async (t) => {
  const { store, feed, stream } = await setUp(t, 'feed');
  await stream.append('before');
  await stream.append('{"a":1}', { key: 'k', headers: [['h', 'v']], timestamp: 5 });
  await (await store.stream('s-gone')).appendMany(numbered(10));
  await store.deleteStream('s-gone');
  const batch = (await collect(feed.json().readBatches({ from: 1 })))[0]!;
  const record = {
    position: 1,
    stream: 's',
    offset: 1,
    timestamp: 5,
    key: 'k',
    value: { a: 1 },
    headers: [['h', 'v']],
    epoch: 0,
  };
  assert.deepEqual(structuredClone(batch), { length: 1, caughtUp: true, firstPosition: 1, nextPosition: 2 });
  assert.deepEqual(await collect(feed.json().read({ from: 1 })), [record]);
  for (const [name, value] of Object.entries(record)) assert.deepEqual(batch[name as 'key'](0), value);
  assert.throws(() => batch.record(1), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'no record 1'));
  await assert.rejects(feed.json().read().next(), { details: { offset: 0, stream: 's', position: 0 } });
});

test('a backward JSON batch continues below its last record', async (t) => {
  const { stream } = await setUp(t, 'stream');
  await stream.appendMany(['0', '1', '2']);
  const [batch] = await collect(stream.json().readBatches({ reverse: true, limit: 2 }));
  assert.deepEqual(structuredClone(batch), { length: 2, caughtUp: false, firstOffset: 2, nextOffset: 0 });
});
