/** A trim that is called while the append of a snapshot is pending. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import { suite, test, type TestContext } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { attachProducer, type Store, type Stream } from '../../src/index.ts';
import { MIB } from '../../src/limits/limits.ts';
import { serve } from '../../src/server.ts';
import { openIn } from '../../src/store/open/open.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { storeBehindOutages } from '../support/full-ring.ts';
import { openInThread, SINGLE_THREAD, useThreads } from '../support/single-thread.ts';
import { SmallDisk } from '../support/small-disk.ts';
import { coded, StoreFolder, texts } from '../support/test-store.ts';
import { patientStore } from './patient-store.ts';

const UNAVAILABLE = coded('ERR_MILLRACE_UNAVAILABLE');
const LARGE = 'x'.repeat(10_000);

/** Each leaves the record `7` last in the stream. */
const WAYS: Record<string, (log: Stream, store: Store) => Promise<unknown>> = {
  append: (log) => log.append('7'),
  many: (log) => log.appendMany(['7']),
  conditional: (log) => log.append('7', { expectedOffset: 1 }),
  json: (log) => log.json().append(7),
  batch: (log, store) => store.batch().append(log, ['7']).commit(),
  publisher: (log) => log.publisher('p').append(0, '7'),
  publisherMany: (log) => log.publisher('p').appendMany([{ publishingId: 0, value: '7' }]),
  writable: (log) => {
    const writable = log.writable();
    writable.write('6');
    return finished(writable.end('7'));
  },
};

async function logOf(store: Store, name = 'log'): Promise<Stream> {
  const log = await store.stream(name);
  await log.append('event');
  return log;
}

const logsOf = (store: Store) => Promise.all(Object.keys(WAYS).map((name) => logOf(store, name)));
const startOf = async (log: Stream) => (await log.info()).firstOffset;
const flushFailed = (store: Store) => until('a retry', () => Promise.resolve((store.stats().flush?.retries ?? 0) > 0));

for (const diskless of [false, true]) {
  const options = diskless ? { wal: false as const, diskless: { interval: 1 } } : {};

  suite(diskless ? 'without a WAL' : 'with a WAL', () => {
    for (const isFull of diskless ? [false, true] : [true]) {
      test(`in an outage only the trims behind an append wait, with the ring ${isFull ? 'full' : 'free'}`, async (t) => {
        const { store, fill, fail, recover } = await storeBehindOutages(t, diskless);
        const [logs, idle] = [await logsOf(store), await logOf(store)];
        (isFull ? fill : fail)();
        const calls = logs.flatMap((log) => [
          WAYS[log.name]!(log, store),
          log.trim(1).then(async () => assert.equal((await texts(log.read())).at(-1), '7', log.name)),
        ]);
        await flushFailed(store);
        const trimmed = idle.trim(1);
        calls.push(idle.append('later'));
        await trimmed;
        for (const log of logs) assert.equal(await startOf(log), 0, log.name);
        recover();
        await Promise.all(calls);
        for (const log of logs) assert.equal(await startOf(log), 1, log.name);
      });
    }

    test('a trim fails with an append that the full queue refuses', async (t) => {
      const { store, fill } = await storeBehindOutages(t, diskless);
      const [log, other] = [await logOf(store), await logOf(store, 'other')];
      fill();
      other.appendMany(Array.from({ length: 20 }, () => LARGE)).catch(() => undefined);
      const isFull = coded('ERR_MILLRACE_QUEUE_FULL');
      for (const way of ['append', 'conditional', 'json', 'publisher']) {
        await Promise.all([WAYS[way]!(log, store), log.trim(1)].map((call) => assert.rejects(call, isFull)));
      }
      assert.equal(await startOf(log), 0);
      await log.append('refused').catch(() => log.trim(1));
      assert.equal(await startOf(log), 1);
    });

    test('a trim fails if an earlier append is withdrawn, but not if a later one is', async (t) => {
      const { store, fill, recover } = await storeBehindOutages(t, diskless);
      const [log, batched, other] = [await logOf(store), await logOf(store, 'batched'), await logOf(store, 'other')];
      fill();
      const stop = new AbortController();
      const { signal } = stop;
      const aborted = [log.append('7', { signal }), store.batch().append(batched, ['7']).commit({ signal })];
      const kept = [log.append('8'), batched.append('8'), other.append('7'), other.trim(1)];
      aborted.push(other.append('8', { signal }));
      const trims = [log, log, batched].map((stream) => assert.rejects(stream.trim(1), UNAVAILABLE));
      stop.abort();
      recover();
      await Promise.all([Promise.allSettled(aborted), ...trims, ...kept]);
      assert.deepEqual(await Promise.all([log, batched, other].map(startOf)), [0, 0, 1]);
    });

    test('with `wait: false`, a trim neither waits for appends nor fails with them', async (t) => {
      const { store, fill, recover } = await storeBehindOutages(t, diskless);
      const [logs, refusing] = [await logsOf(store), await logOf(store, 'refusing')];
      fill();
      const appends = logs.map((log) => WAYS[log.name]!(log, store));
      await Promise.all(logs.map((log) => log.trim(1, { wait: false })));
      for (const log of logs) assert.equal(await startOf(log), 1, log.name);
      appends.push(refusing.appendMany(Array.from({ length: 20 }, () => LARGE)));
      const refused = assert.rejects(refusing.append('7'), coded('ERR_MILLRACE_QUEUE_FULL'));
      await Promise.all([refused, refusing.trim(1, { wait: false })]);
      recover();
      await Promise.all(appends);
    });

    test("a trim goes ahead after an append's own fault", async (t) => {
      const log = await logOf(await openInThread(t, options));
      await Promise.all([
        assert.rejects(log.append('7', { expectedOffset: 9 }), coded('ERR_MILLRACE_OFFSET_CONFLICT')),
        assert.rejects(log.publisher('p').append(0, '7', { timestamp: 0.5 }), coded('ERR_MILLRACE_INVALID_ARGUMENT')),
        log.trim(1),
      ]);
      assert.deepEqual(await texts(log.read()), []);
    });

    test('close stores the append and the trim that waits for it', async (t) => {
      const folder = new StoreFolder(t, SINGLE_THREAD);
      const store = await folder.open(options);
      const log = await logOf(store);
      await Promise.all([log.append('7'), log.trim(1), store.close()]);
      assert.deepEqual(await texts((await (await folder.open(options)).stream('log')).read()), ['7']);
    });
  });
}

test(
  'without a WAL, a waiting trim starts the uploads that it needs, and no others',
  { timeout: 60_000 },
  async (t) => {
    const store = await openInThread(t, { wal: false, diskless: { interval: 600_000 } });
    for (const [name, append] of Object.entries(WAYS)) {
      const log = await store.stream(name);
      await Promise.all([log.append('event'), store.flush()]);
      await Promise.all([append(log, store), log.trim(1)]);
      assert.equal((await texts(log.read())).at(-1), '7', name);
    }
    const [log, idle] = [await store.stream('append'), await store.stream('many')];
    const calls = [log.append('8'), log.trim(1)];
    await setTimeout(1);
    await Promise.all([...calls, log.append('9'), log.trim(2)]);
    const later = log.append('later');
    await Promise.all([idle.trim(2), log.trim(3, { wait: false }), setTimeout(100)]);
    assert.deepEqual(await texts(log.read()), ['9']);
    await Promise.all([later, store.close()]);
  },
);

for (const isHeld of [false, true]) {
  test(`closing in an outage fails both calls${isHeld ? ', behind a truncation' : ''}`, async (t) => {
    const { folder, options, store, fill, recover } = await storeBehindOutages(t);
    const logs = await logsOf(store);
    fill();
    await flushFailed(store);
    const calls = logs.flatMap((log) => [
      ...(isHeld ? [log.truncate({ after: 0 })] : []),
      WAYS[log.name]!(log, store),
      log.trim(1),
    ]);
    await Promise.all([store.close(), ...calls.map((call) => assert.rejects(call, UNAVAILABLE))]);
    recover();
    const again = await folder.open(options);
    for (const { name } of logs) assert.deepEqual(await texts((await again.stream(name)).read()), ['event'], name);
  });
}

test('a trim waits for a flush that hangs, but not for the appends of other streams', async (t) => {
  const { store, expire, holdFlushes } = await patientStore(t, {});
  const [log, busy] = [await logOf(store), await logOf(store, 'busy')];
  const release = holdFlushes();
  while (store.stats().ring?.queuedBytes === 0) busy.append(LARGE).catch(() => undefined);
  const trimmed = busy.trim(1);
  expire(5_000);
  await log.trim(1);
  assert.equal(await startOf(busy), 0);
  release();
  await trimmed;
});

test("trims take a writable's buffer along once and in order, but nothing behind an invalid record", async (t) => {
  const log = await logOf(await openInThread(t));
  const [corked, broken] = [log.writable(), log.writable()];
  corked.cork();
  for (const value of ['a', 'b']) {
    corked.write(value);
    await log.trim(1);
    assert.equal((await texts(log.read())).at(-1), value);
  }
  await finished(corked.end('c'));
  for (const value of [7, 'never']) broken.write(value);
  await Promise.all([log.trim(1), assert.rejects(finished(broken), coded('ERR_MILLRACE_INVALID_ARGUMENT'))]);
  assert.deepEqual(await texts(log.read()), ['a', 'b', 'c']);
});

test("a trim follows a producer's appends to its own stream only", async (t) => {
  useThreads(t);
  const { store, fail } = await storeBehindOutages(t);
  const [log, idle] = [await logOf(store), await logOf(store, 'idle')];
  const producer = await attachProducer(await store.producer());
  const [held] = [await producer.stream('log'), await producer.stream('idle')];
  const appended = held.publisher('p').append(0, '7');
  await log.trim(1);
  assert.deepEqual(await texts(log.read()), ['7']);
  await appended;
  fail();
  const calls = [held.appendMany(Array.from({ length: 40 }, () => LARGE)), log.trim(2)];
  const failed = calls.map((call) => assert.rejects(call, UNAVAILABLE));
  await idle.trim(1);
  assert.equal(await startOf(log), 1);
  await Promise.all([store.close(), ...failed]);
});

test('a producer that answers no more, and then ends, concerns only the trims behind its appends', async (t) => {
  useThreads(t);
  const { store, fail } = await storeBehindOutages(t);
  const [log, idle] = [await logOf(store), await logOf(store, 'idle')];
  const handle = await store.producer();
  const producer = await attachProducer(handle);
  const held = await producer.stream('log');
  await (await producer.stream('idle')).append('7');
  fail();
  handle.port.removeAllListeners('message');
  held.appendMany(Array.from({ length: 40 }, () => LARGE)).catch(() => undefined);
  const failed = assert.rejects(log.trim(1), UNAVAILABLE);
  await idle.trim(1);
  handle.port.close();
  await failed;
  assert.deepEqual([await startOf(log), await startOf(idle)], [0, 1]);
});

test('a trim follows an append in its HTTP pipeline', async (t) => {
  const { store, fill, recover } = await storeBehindOutages(t);
  const [log, batched, idle] = [await logOf(store), await logOf(store, 'batched'), await logOf(store, 'idle')];
  const hasty = await logOf(store, 'hasty');
  const server = await serve(store, { host: '127.0.0.1', port: 0 });
  atEnd(t, () => server.close());
  const { host, port } = new URL(server.url);
  const post = (path: string, type: string, body: string, connection = 'keep-alive'): string =>
    `POST /v1/${path} HTTP/1.1\r\nhost: ${host}\r\nconnection: ${connection}\r\n` +
    `content-type: application/${type}\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
  fill();
  const socket = connect(Number(port), '127.0.0.1');
  socket.write(
    post('streams/log/records?create=true', 'x-ndjson', '{"value":"7"}\n') +
      post('streams/log/trim', 'json', '{"before":1}') +
      post('batch', 'json', '{"appends":[{"stream":"batched","records":[{"value":"7"}]}]}') +
      post('streams/batched/trim', 'json', '{"before":1}') +
      post('streams/hasty/records', 'x-ndjson', '{"value":"7"}\n') +
      post('streams/hasty/trim', 'json', '{"before":1,"wait":false}') +
      post('streams/idle/trim', 'json', '{"before":1}', 'close'),
  );
  await until('the last trim', async () => (await startOf(idle)) + (await startOf(hasty)) === 2);
  const starts = [await startOf(log), await startOf(batched)];
  recover();
  assert.equal((await text(socket)).match(/HTTP\/1\.1 20/g)?.length, 7);
  assert.deepEqual([...starts, await startOf(log), await startOf(batched)], [0, 0, 1, 1]);
});

test('over HTTP, `wait` must be a boolean, and a feed is no stream', async (t) => {
  const store = await openInThread(t);
  await logOf(store);
  const server = await serve(store, { host: '127.0.0.1', port: 0 });
  atEnd(t, () => server.close());
  const codeOf = async (path: string, body: object): Promise<unknown> => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
    return ((await (await fetch(new URL(`/v1/${path}`, server.url), request)).json()) as { code?: string }).code;
  };
  assert.equal(await codeOf('streams/log/trim', { before: 1, wait: 0 }), 'ERR_MILLRACE_INVALID_ARGUMENT');
  assert.equal(await codeOf('streams/feed%2Fall/trim', { before: 1 }), 'ERR_MILLRACE_INVALID_STREAM_NAME');
  const appends = [{ stream: 'feed/all', records: [{ value: '7' }] }];
  assert.equal(await codeOf('batch', { appends }), 'ERR_MILLRACE_INVALID_STREAM_NAME');
});

suite('on a disk that is nearly full', () => {
  async function nearlyFull(t: TestContext) {
    const small = new SmallDisk(Infinity);
    const ticks = setInterval(() => small.time.advance(1), 1);
    t.after(() => clearInterval(ticks));
    const store = await openIn(small.environment(), { dir: '/store', wal: { slots: 2, slotBytes: MIB } });
    const log = await store.stream('log');
    for (let count = 0; count < 300; count += 1) await log.append(randomBytes(65_536));
    await store.flush();
    small.capacity = small.usedBytes('/') + 4 * MIB;
    const burst = () => Promise.all(Array.from({ length: 160 }, () => log.append(randomBytes(65_536))));
    return { store, log, burst };
  }

  test('a trim frees the room that the appends after it need', async (t) => {
    const { store, log, burst } = await nearlyFull(t);
    await Promise.all([log.trim(300), burst()]);
    assert.equal((await log.info()).records, 160);
    await store.close();
  });

  test('with `wait: false`, a trim frees the room that the appends before it need', async (t) => {
    const { store, log, burst } = await nearlyFull(t);
    await Promise.all([burst(), log.trim(300, { wait: false })]);
    assert.equal((await log.info()).records, 160);
    await store.close();
  });

  test('a trim fails with earlier appends that do not fit, and works when it is repeated', async (t) => {
    const { store, log, burst } = await nearlyFull(t);
    for (const append of [burst, () => log.append('7')]) {
      await Promise.all([
        assert.rejects(append(), coded('ERR_MILLRACE_DISK_FULL')),
        assert.rejects(log.trim(300), coded('ERR_MILLRACE_DISK_FULL', 'wait: false')),
      ]);
    }
    assert.equal(await startOf(log), 0);
    await log.trim(300);
    assert.equal(await startOf(log), 300);
    await store.close();
  });
});
