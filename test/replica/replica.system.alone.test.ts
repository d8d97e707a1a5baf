/** What a replica holds, and what it costs. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { suite, test } from 'node:test';
import { backupKey } from '../../src/backup/target/format.ts';
import { NodeFileSystem } from '../../src/base/node-file-system.ts';
import { SeededRandom } from '../../src/base/random.ts';
import { attachProducer, backups, MillraceError, open, restore, verifyBackup } from '../../src/index.ts';
import { filesBelow } from '../golden/fixtures.ts';
import { until } from '../support/child-processes.ts';
import { useThreads } from '../support/single-thread.ts';
import { stateOf } from '../support/state-of.ts';
import { steered } from '../support/steered-object-store.ts';
import { coded, listing, numbered, texts } from '../support/test-store.ts';
import { play, stepsOf } from './model.ts';
import { HOUR, outage, ROOMY, Scene } from './scene.ts';

function flipLastBit(path: string): void {
  const bytes = readFileSync(path);
  bytes[bytes.length - 1]! ^= 1;
  writeFileSync(path, bytes);
}

suite('a replica', () => {
  for (const kind of ['with a WAL', 'without a WAL', 'whose objects outlive it']) {
    test(`brings back a store ${kind}, and goes on`, async (t) => {
      const scene = new Scene(t);
      const options = {
        ...(kind === 'without a WAL' && { wal: false as const, diskless: { interval: 1 } }),
        ...(kind === 'whose objects outlive it' && { objects: scene.path('objects'), requireOwner: true }),
      };
      const store = await scene.open('store', { target: scene.target }, options);
      // The sixth step is a truncation, which needs a WAL.
      const [some, all] = kind === 'without a WAL' ? [3, 5] : [22, 30];
      await play(store, 0, some);
      await store.close();
      rmSync(scene.path('store'), { recursive: true });
      const back = await scene.open('store', { target: scene.target }, options);
      assert.equal(await stepsOf(back), some);
      await play(back, some, all);
      await back.replicated();
      const before = listing(scene.target);
      assert.equal(await stepsOf(await scene.restored()), all);
      assert.deepEqual(listing(scene.target), before, 'a restore only reads');
      assert.deepEqual(scene.failures, []);
    });
  }

  test('lists for each point the records that a restore of it can read', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store', {}, ROOMY);
    const check = async (readable: number): Promise<void> => {
      await store.replicated();
      const { records } = await restore(scene.target, scene.path(`copy-${readable}`));
      assert.deepEqual([(await backups(scene.target)).at(-1)?.records, records], [readable, readable]);
    };
    const [trimmed, truncated] = [await store.stream('trimmed'), await store.stream('cut')];
    const streams = [trimmed, truncated, await store.stream('deleted')];
    for (const stream of streams) await stream.appendMany(numbered(10));
    await store.flush();
    for (const stream of streams) await stream.appendMany(numbered(10));
    await check(60);
    await store.deleteStream('deleted');
    await check(40);
    await trimmed.trim(4);
    await check(36);
    await trimmed.trim(13);
    await check(27);
    await truncated.truncate({ after: 14 });
    await check(22);
    await truncated.truncate({ after: 2 });
    await truncated.append('again');
    await check(11);
  });

  test('has the lanes of producers, recovered records, and offsets that were not durable yet', async (t) => {
    useThreads(t);
    const scene = new Scene(t);
    await (await (await scene.folder.open()).stream('own')).appendMany(numbered(3));
    scene.copy('store', 'killed');
    const store = await scene.open('killed');
    await store.replicated();
    assert.equal((await verifyBackup(scene.target)).records, 3);
    for (const from of [0, 20]) {
      const producer = await attachProducer(await store.producer());
      const stream = await producer.stream('lane');
      for (const value of numbered(20, 'record ', from)) await stream.append(value);
      await store.replicated();
      assert.equal((await verifyBackup(scene.target)).records, 23 + from);
      await producer.close();
    }
    await (await store.stream('own')).storeOffset('reader', 1);
    await store.replicated();
    const copy = await scene.restored();
    assert.deepEqual(await texts((await copy.stream('lane')).read()), numbered(40));
    assert.equal(await (await copy.stream('own')).queryOffset('reader'), 1);
  });

  test('sends what is new whatever the catalogue holds, forces no flush, and is restored in few reads', async (t) => {
    const scene = new Scene(t);
    const first = await scene.open('store', {}, ROOMY);
    await Promise.all(numbered(3_000, 'idle-').map((name) => first.stream(name)));
    await first.close();
    const store = await scene.open('store', {}, ROOMY);
    for (const name of numbered(64, 'new-')) {
      await (await store.stream(name)).append('one record');
      await store.replicated();
    }
    const { replica, flush } = store.stats();
    assert.ok(replica!.sentBytes < 64 * 1_000, `${replica!.sentBytes} bytes`);
    assert.equal(flush?.segments, 0);
    assert.equal((await backups(scene.target)).at(-1)?.records, 64);
    let reads = 0;
    const counting = steered(scene.target, () => void (reads += 1));
    const { streams, records } = await restore(counting, scene.path('copy'));
    assert.deepEqual([streams, records], [3_064, 64]);
    assert.ok(reads < 48, `${reads} requests for 128 changes`);
  });

  test('cuts a large WAL and manifest into pieces, and follows the manifest into new files', async (t) => {
    useThreads(t);
    const scene = new Scene(t);
    const store = await scene.open('store', {}, { wal: { flushInterval: HOUR } });
    const [stream, large] = [await store.stream('large'), Buffer.alloc(5 * 1024 * 1024, 'abc')];
    await (await store.stream('flushed')).append(new SeededRandom(1).bytes(300_000));
    await store.flush();
    await stream.append(large);
    await stream.append('small');
    await Promise.all(
      numbered(1_500, 's-').map((name) => store.stream(name, { metadata: { text: name.padEnd(3_000) } })),
    );
    await store.stream('last');
    await store.replicated();
    assert.ok(filesBelow(scene.path('store')).some((name) => name.endsWith('2.snapshot')));
    const copy = await scene.restored();
    assert.equal((await copy.streams()).length, 1_503);
    assert.deepEqual(await texts((await copy.stream('large')).read()), [String(large), 'small']);
  });

  test('ticks by itself, and sends no request while the store is idle or flushes', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store', { interval: 5 });
    await (await store.stream('s')).append('one');
    await until('the point', async () => store.stats().replica?.lag === 0);
    await store.replicated();
    scene.requests.length = 0;
    await store.flush();
    const now = Date.now();
    await until('more ticks', async () => store.stats().background!['replica']!.lastSuccessAt! > now + 20);
    assert.deepEqual(scene.requests, []);
    await store.close();
    assert.match(scene.requests.join(), /^list backups\/terms\/,create [^,]+closed,committed [^,]+$/);
    assert.equal((await verifyBackup(scene.target)).records, 1);
  });

  test('announces an outage, holds up neither appends nor deletions, and catches up', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store', { interval: 20 }, { compaction: { deleteGrace: 0 } });
    scene.steer = outage;
    await play(store, 0, 60);
    const waiting = store.replicated();
    await until('the announcement', async () => scene.failures.length > 0);
    await store.compact({ force: true });
    assert.deepEqual(await store.objects({ state: 'deleting' }), []);
    assert.ok(Number(/^millrace_replica_lag_seconds (.+)$/m.exec(store.metrics())?.[1]) > 0);
    await assert.rejects(store.replicated({ signal: AbortSignal.timeout(1) }), coded('ERR_MILLRACE_ABORTED'));
    assert.equal(await stateOf(waiting), 'pending');
    scene.steer = undefined;
    await waiting;
    assert.equal(await stepsOf(await scene.restored()), 60);
  });

  test('piles nothing up in a target that refuses segments', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store');
    await play(store, 0, 3, () => store.flush());
    scene.steer = (call, key) => {
      if (call === 'create' && key.startsWith('segments/')) throw new MillraceError('ERR_MILLRACE_REFUSED', 'no room');
    };
    await assert.rejects(store.replicated(), coded('ERR_MILLRACE_REFUSED'));
    const before = listing(scene.target);
    await assert.rejects(store.replicated(), coded('ERR_MILLRACE_REFUSED'));
    assert.deepEqual(listing(scene.target), before);
    scene.steer = undefined;
  });

  test('keeps the segments of an upload under way, and no others', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store', {}, { compaction: { deleteGrace: 0 } });
    const stream = await store.stream('s');
    await stream.append('first');
    await store.flush();
    scene.steer = async (call) => {
      if (call !== 'create') return;
      scene.steer = undefined;
      await stream.append('second');
      await store.flush();
      await store.deleteStream('s');
      await store.compact();
      assert.equal((await store.objects({ state: 'deleting' })).length, 1);
    };
    await store.replicated();
    assert.equal((await verifyBackup(scene.target)).records, 1);
  });

  test('announces an upload that hangs, and lets its segments go', async (t) => {
    const scene = new Scene(t);
    await (await scene.open('store')).close();
    const plain = await scene.folder.open();
    await (await plain.stream('s')).append('one');
    await plain.close();
    let resume: (() => void) | undefined;
    scene.steer = (call, key) =>
      call === 'create' && key.startsWith('pieces/') ? new Promise((resolve) => (resume = resolve)) : undefined;
    const store = await scene.open('store', { interval: 5 }, { compaction: { deleteGrace: 0 } });
    const waiting = store.replicated();
    await until('the upload', async () => resume !== undefined);
    await store.deleteStream('s');
    await until('the announcement', async () => {
      scene.skew += 60_000;
      return scene.failures.length > 0;
    });
    assert.ok(coded('ERR_MILLRACE_UNAVAILABLE', 'taken nothing')(scene.failures[0]));
    await store.compact();
    assert.deepEqual(await store.objects({ state: 'deleting' }), []);
    scene.steer = undefined;
    resume!();
    await waiting;
    assert.equal((await verifyBackup(scene.target)).records, 0);
  });

  test('leaves a directory to another thread, which may hang in it', async (t) => {
    useThreads(t);
    const scene = new Scene(t);
    const names = ['statSync', 'listSync', 'openSync', 'open', 'remove'] as const;
    const spies = names.map((name) => t.mock.method(NodeFileSystem.prototype, name));
    const store = await scene.open('store', { target: scene.target, retain: 0 });
    await play(store, 0, 3, () => store.flush());
    await store.replicated();
    const paths = spies.flatMap(({ mock }) => mock.calls.map((call) => call.arguments[0]));
    assert.ok(paths.some((path) => path.startsWith(scene.folder.dir)));
    assert.deepEqual(
      paths.filter((path) => path.startsWith(scene.target)),
      [],
    );
    assert.deepEqual(await scene.history(), [3]);
  });

  test('looks at no point in a directory to find the terms', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store');
    const { mock } = t.mock.method(NodeFileSystem.prototype, 'listSync');
    await play(store, 0, 1, () => store.replicated());
    const listed = mock.calls.map((call) => basename(call.arguments[0]));
    assert.deepEqual([listed.includes('terms'), listed.includes('backups')], [true, false]);
  });

  test('never takes a target that it cannot reach for an empty one', async (t) => {
    const scene = new Scene(t);
    scene.steer = outage;
    await assert.rejects(scene.open('store'), coded('ERR_MILLRACE_UNAVAILABLE'));
    const [target, unmounted] = [scene.path('mount/target'), coded('ERR_MILLRACE_DIRECTORY_UNUSABLE', 'mount its')];
    mkdirSync(scene.path('mount'));
    await assert.rejects(open(scene.path('store'), { replica: { target } }), unmounted);
    assert.deepEqual(filesBelow(scene.folder.parent), []);
    mkdirSync(target);
    const store = await scene.open('store', { target });
    await store.replicated();
    rmSync(target, { recursive: true });
    await store.stream('s');
    await assert.rejects(store.replicated(), coded('ERR_MILLRACE_BACKUP_NOT_FOUND', 'no longer'));
    await store.close();
    const again = await scene.open('store', { target });
    await assert.rejects(again.replicated(), unmounted);
    mkdirSync(target);
    await assert.rejects(again.replicated(), coded('ERR_MILLRACE_BACKUP_NOT_FOUND', 'REPLICA to start'));
    assert.deepEqual(filesBelow(target), []);
    rmSync(scene.folder.path('REPLICA'));
    await again.replicated();
    await again.close();
    const warnings = t.mock.method(process, 'emitWarning', () => undefined);
    await (await scene.open('store', { target: scene.path('another') })).replicated();
    assert.match(JSON.stringify(warnings.mock.calls.map((call) => call.arguments)), /MILLRACE_REPLICA_EMPTY/);
  });

  test('starts anew, with a warning, after a first upload that never finished', async (t) => {
    const scene = new Scene(t);
    scene.steer = (_, key) => (key.endsWith('.backup') ? outage() : undefined);
    const lost = await scene.open('lost');
    await play(lost, 0, 3);
    await lost.close();
    assert.ok(filesBelow(scene.target).some((key) => key.endsWith('.seg')));
    scene.steer = undefined;
    const warnings = t.mock.method(process, 'emitWarning', () => undefined);
    await (await scene.open('store', { retain: 0 })).replicated();
    assert.match(JSON.stringify(warnings.mock.calls.map((call) => call.arguments)), /never finished/);
    assert.ok(!filesBelow(scene.target).some((key) => key.endsWith('.seg')));
  });

  test('keeps the segments that an interrupted restore at open has copied', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store');
    await play(store, 0, 3, () => store.flush());
    await store.close();
    const segments = filesBelow(scene.target).filter((key) => key.endsWith('.seg'));
    const [first = '', second = ''] = segments.map((key) => join(scene.target, key));
    renameSync(second, scene.path('aside'));
    await assert.rejects(scene.open('back'), coded('ERR_MILLRACE_OBJECT_NOT_FOUND'));
    renameSync(scene.path('aside'), second);
    rmSync(first);
    assert.equal(await stepsOf(await scene.open('back')), 3);
  });

  test('names what awaits pruning once in retain, and prunes for writers of a single point', async (t) => {
    const scene = new Scene(t);
    await (await scene.open('store', { retain: Infinity })).close();
    const leftovers = numbered(200, 'left-').map((name) => join(scene.target, 'pieces', name));
    for (const path of leftovers) writeFileSync(path, '');
    const areLarge: boolean[] = [];
    for (const hours of [0, 0.1, 0.2, 2]) {
      scene.skew = hours * HOUR;
      const store = await scene.open('store', { retain: HOUR });
      await store.replicated();
      areLarge.push(store.stats().replica!.sentBytes > 1_000);
      await store.close();
    }
    assert.deepEqual(areLarge, [true, false, false, true]);
    assert.deepEqual(leftovers.filter(existsSync), []);
  });

  test('prunes across reopenings, and restores each time that it retains', async (t) => {
    const scene = new Scene(t);
    for (let hour = 0; hour < 6; hour += 2) {
      const store = await scene.open('store', { retain: 1.5 * HOUR });
      await store.replicated();
      for (const each of [hour, hour + 1]) {
        scene.skew += HOUR;
        await play(store, 8 * each, 8 * each + 8);
        await store.flush();
        await store.compact({ force: true });
        await store.replicated();
      }
      await store.close();
    }
    assert.deepEqual([...new Set(await scene.history())], [32, 40, 48]);
    const at = Date.now() + scene.skew - HOUR / 2;
    assert.equal(await stepsOf(await scene.restored({ at: new Date(at) })), 40);
    await assert.rejects(scene.restored({ at: at - 2 * HOUR }), coded('ERR_MILLRACE_BACKUP_NOT_FOUND', 'its first'));
    const store = await scene.open('store', { retain: 0 });
    await store.replicated();
    const below = (folder: string): string[] => filesBelow(scene.target).filter((key) => key.startsWith(folder));
    assert.deepEqual(
      below('segments/'),
      (await store.objects()).map(({ key }) => key),
    );
    assert.equal(below('backups/').length, 3, 'a point, a term and the name of the history');
  });

  test('refuses corruption, in the target and in the manifest that it sends', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store');
    await play(store, 0, 3);
    await store.replicated();
    for (const key of filesBelow(scene.target).filter((each) => /(piece|2\.backup)$/.test(each))) {
      flipLastBit(join(scene.target, key));
      await assert.rejects(scene.open('other'), coded('ERR_MILLRACE_MANIFEST_CORRUPT', key));
      flipLastBit(join(scene.target, key));
    }
    await play(store, 3, 4);
    await store.replicated();
    await store.stream('damaged');
    const log = scene.folder.path('manifest', '0000000000000001.log');
    writeFileSync(log, readFileSync(log, 'latin1').replace('damaged', 'DAMAGED'), 'latin1');
    await assert.rejects(store.replicated(), coded('ERR_MILLRACE_MANIFEST_CORRUPT'));
    assert.equal(await stepsOf(await scene.open('other')), 4);
    const points = await backups(scene.target);
    writeFileSync(join(scene.target, backupKey(points.pop()!.backup)), 'torn');
    assert.deepEqual(await backups(scene.target), points);
  });

  test('refuses bad options', async (t) => {
    const scene = new Scene(t);
    const invalid = coded('ERR_MILLRACE_INVALID_ARGUMENT');
    const mistakes = [
      { interval: 0 },
      { wait: -1 },
      { retain: -1 },
      { target: 's3://bucket' },
      { target: scene.path('store/in') },
    ];
    for (const replica of mistakes) await assert.rejects(scene.open('store', replica), invalid);
    await assert.rejects(scene.open('store', { target: scene.target }, { objects: scene.target }), invalid);
    const shared = { wal: false as const, coordinator: { open: outage } };
    await assert.rejects(scene.open('store', {}, shared), coded('ERR_MILLRACE_UNSUPPORTED', 'replica'));
    for (const choice of [{ at: NaN }, { at: 1, backup: 1 }]) await assert.rejects(scene.restored(choice), invalid);
    await assert.rejects((await scene.folder.open({ replica: false })).replicated(), coded('ERR_MILLRACE_UNSUPPORTED'));
  });
});
