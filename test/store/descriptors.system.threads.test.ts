/** A shortage of file descriptors delays work and does not stop a store. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { isShortage, shortageError, withDescriptor } from '../../src/base/descriptors.ts';
import { serializeError, deserializeError } from '../../src/errors/millrace-error.ts';
import { writeFailure } from '../../src/errors/write-failure.ts';
import { openIn } from '../../src/store/open/open.ts';
import { PatientWal } from '../../src/store/threads/patient-wal.ts';
import { PLAIN } from '../../src/testing/coordinator/samples.ts';
import { systemError } from '../../src/testing/disk/calls.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { InProcessWal } from '../../src/testing/in-process-wal.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { systemTimers, type Timers } from '../../src/base/timers.ts';
import type { WalRunner } from '../../src/store/threads/wal-runner.ts';
import { CURRENT_PATH, openOver } from '../coordinator/fixture.ts';
import { settle } from '../faults/worker.ts';
import { run } from '../support/child-processes.ts';
import { coded, numbered, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';

const CHILD: string = join(import.meta.dirname, 'descriptors-process.ts');
/** Node opens many of the unbundled modules at once: loaded in parts, they fit the limit. */
const PRELOAD: readonly string[] = [
  'append/lane',
  'coordinator/embedded-coordinator',
  'compaction/agent',
  'store/writer/local-writer',
  'stream/stream',
  'store/open/open-writer',
  'store/store',
].flatMap((module) => ['--import', new URL(`../../src/${module}.ts`, import.meta.url).href]);
const NO_PAUSES: Timers = { ...systemTimers, sleep: () => Promise.resolve() };
const OPENING: readonly string[] = ['open', 'create', 'list', 'syncDirectory'];
const skip = process.platform === 'win32' ? 'Windows has no ulimit' : false;

for (const [scenario, behaviour] of Object.entries({
  none: 'the first append, flushes, reads, compaction and close wait for descriptors',
  producer: 'a new producer waits for descriptors, and the log goes on',
  crowd: 'jobs take turns from a shortage until descriptors are ample',
  threadless: 'with too few descriptors for a pool worker, the calling thread flushes',
  opening: 'open waits out a shortage, and then gives a store that works',
  few: 'many more segments than descriptors are read at once, and merged',
})) {
  test(behaviour, { skip }, async (t) => {
    const { dir } = new StoreFolder(t);
    await run('sh', ['-c', 'ulimit -n 128; exec "$@"', 'sh', process.execPath, ...PRELOAD, CHILD, scenario, dir], 0);
  });
}

test('a manifest rotation survives a shortage at any step, and commits nothing before CURRENT is durable', async () => {
  for (let first = 0; first < 16; first += 1) {
    const disk = new SimulatedDisk({ directories: ['/store'] });
    const coordinator = await openOver(disk, { logBytesMin: 1 });
    let [calls, swaps, unsynced] = [0, 0, false];
    disk.onCall = ({ operation, path }) => {
      if (OPENING.includes(operation)) {
        calls += 1;
        if (calls > first && calls <= first + 3) return { error: 'ENFILE' };
      }
      if (operation === 'rename' && path === CURRENT_PATH) [swaps, unsynced] = [swaps + 1, true];
      if (operation === 'syncDirectory') unsynced = false;
      assert.ok(!unsynced || (operation !== 'write' && operation !== 'remove'));
      return undefined;
    };
    for (const name of numbered(40, 's'.repeat(200))) await coordinator.createStream(name, PLAIN);
    await coordinator.close();
    assert.ok(calls > first + 3 && swaps > 1);
    const again = await openOver(disk);
    assert.equal((await again.streams()).length, 40);
    await again.close();
  }
});

test('close and open end under a permanent shortage, and the log keeps the records', async () => {
  const disk = new SimulatedDisk();
  const environment = new SimulatedEnvironment({ fileSystem: disk });
  const options = { dir: '/store', wal: SMALL_WAL };
  const store = await openIn(environment, options);
  await (await store.stream('a')).append('x');
  disk.onCall = ({ operation }) => (OPENING.includes(operation) ? { error: 'EMFILE' } : undefined);
  await settle(environment.time, store.close());
  const refusal = coded('ERR_MILLRACE_UNAVAILABLE', '/store', 'ulimit -n');
  await settle(environment.time, assert.rejects(openIn(environment, options), refusal));
  disk.onCall = () => undefined;
  const again = await openIn(environment, options);
  assert.deepEqual(await texts((await again.stream('a')).read()), ['x']);
  await again.close();
});

test('without a WAL, close under a permanent shortage rejects the waiting appends', async () => {
  const disk = new SimulatedDisk();
  const environment = new SimulatedEnvironment({ fileSystem: disk });
  const store = await openIn(environment, { dir: '/store', wal: false });
  const stream = await store.stream('a');
  disk.onCall = ({ operation }) => (OPENING.includes(operation) ? { error: 'EMFILE' } : undefined);
  const refusal = coded('ERR_MILLRACE_UNAVAILABLE', 'ulimit -n');
  const ends = [assert.rejects(stream.append('x'), refusal), assert.rejects(store.close(), refusal)];
  await settle(environment.time, Promise.all(ends));
});

test('a WAL worker that never gets descriptors is given up with a coded error', async () => {
  const runner: WalRunner = new InProcessWal(new SimulatedDisk(), new SimulatedTime(), setImmediate);
  runner.start = (_directory, _lanes, observer) => void setImmediate(() => observer.failed(shortageError('slot')));
  const wal = new PatientWal(() => runner, NO_PAUSES);
  const errors: unknown[] = [];
  wal.start('/store', [], { ready: () => assert.fail(), failed: (error) => errors.push(error) });
  await wal.stop();
  assert.deepEqual(errors.map(coded('ERR_MILLRACE_UNAVAILABLE', 'WAL worker', 'ulimit -n')), [true]);
});

test('a wait for a descriptor ends, and a wait around it does not start over', async (t) => {
  const inner = t.mock.fn(() => withDescriptor(() => Promise.reject(systemError('EMFILE')), NO_PAUSES));
  await assert.rejects(withDescriptor(inner, NO_PAUSES), { code: 'EMFILE' });
  assert.equal(inner.mock.callCount(), 1);
});

test('a shortage is recognised across threads, and a failed sync never is one', () => {
  const path = '/Error: EMFILE: x';
  for (const code of ['EMFILE', 'ENFILE', 'EIO']) {
    const error = writeFailure(path, systemError(code, { operation: 'sync', path }));
    assert.equal(isShortage(deserializeError(serializeError(error, 'ERR_MILLRACE_WORKER_DIED'))), code !== 'EIO');
  }
});
