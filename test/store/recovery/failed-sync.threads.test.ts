/** A sync fails, the process restarts with the page cache that it left, and power is lost later. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Store, Stream, WalCompression } from '../../../src/index.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { survivingPages } from '../../../src/testing/disk/power-loss.ts';
import { SimulatedDisk } from '../../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../../src/testing/simulated-environment.ts';
import { texts } from '../../support/test-store.ts';

const MIB = 1024 * 1024;

/** The flush of recovered records would hide what the WAL lacks, so it never ends. */
function openUnflushed(fileSystem: SimulatedDisk, compression: WalCompression): Promise<Store> {
  const environment = new SimulatedEnvironment({ fileSystem });
  const makePool = environment.makePool.bind(environment);
  environment.makePool = () => Object.assign(makePool(), { flush: () => new Promise<never>(() => undefined) });
  return openIn(environment, { dir: '/store', wal: { slots: 4, slotBytes: 4 * MIB, compression } });
}

/** Fails the sync behind the first write to such a file that holds `text`. */
function failSync(disk: SimulatedDisk, suffix: string, text: string): void {
  disk.onCall = ({ operation, path }) => {
    if (operation !== 'sync' || !path.endsWith(suffix)) return undefined;
    return Buffer.from(disk.copy().contentOf(path)).includes(text) ? { error: 'EIO' } : undefined;
  };
}

async function check(
  compression: WalCompression,
  suffix: string,
  failing: (store: Store, stream: Stream) => Promise<unknown>,
): Promise<void> {
  const first = new SimulatedDisk({ direct: false });
  const store = await openUnflushed(first, compression);
  const stream = await store.stream('s');
  await stream.append('before');
  failSync(first, suffix, 'in doubt');
  await assert.rejects(failing(store, stream), { code: 'ERR_MILLRACE_WRITE_FAILED' });

  const second = first.copy();
  first.disconnect();
  const restarted = await (await openUnflushed(second, compression)).stream('s');
  await restarted.append('after');
  await restarted.trim(1);
  const seen = await texts(restarted.read());
  assert.equal(seen.at(-1), 'after');

  const third = SimulatedDisk.afterPowerLoss(
    second.snapshot(),
    survivingPages(() => true),
  );
  second.disconnect();
  assert.deepEqual(await texts((await (await openUnflushed(third, compression)).stream('s')).read()), seen);
}

test('the WAL opens after the failed sync of one block', () =>
  check('never', '.wal', (_, stream) => stream.append('in doubt')));

for (const compression of ['never', 'always'] as const) {
  test(`the WAL opens after the failed sync of several blocks, compression ${compression}`, () =>
    check(compression, '.wal', (_, stream) => {
      const values = Array.from({ length: 3_000 }, (_, index) => `in doubt ${index} `.padEnd(1_000, 'x'));
      return stream.appendMany(values);
    }));
}

test('the manifest opens after a failed sync', () => check('never', '.log', (store) => store.stream('in doubt')));

test('without room to repeat the last write, the store opens for reads and trims but takes no append', async () => {
  const first = new SimulatedDisk({ direct: false });
  await (await (await openUnflushed(first, 'never')).stream('s')).appendMany(['a', 'b']);
  const second = first.copy();
  first.disconnect();
  second.onCall = ({ operation, path }) =>
    operation === 'write' && !path.includes('/manifest/') ? { error: 'ENOSPC' } : undefined;
  const store = await openIn(new SimulatedEnvironment({ fileSystem: second }), { dir: '/store' });
  const stream = await store.stream('s');
  await assert.rejects(stream.append('c'), { code: 'ERR_MILLRACE_DISK_FULL' });
  await stream.trim(1);
  assert.deepEqual(await texts(stream.read()), ['b']);
});
