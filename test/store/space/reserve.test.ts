import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MIB } from '../../../src/limits/limits.ts';
import { keepReserve, RESERVE_FILE } from '../../../src/store/directory/reserve-file.ts';
import { Reserve } from '../../../src/store/space/reserve.ts';
import { SimulatedDisk } from '../../../src/testing/disk/simulated-disk.ts';
import { SmallDisk } from '../../support/small-disk.ts';

const PATH = `/store/${RESERVE_FILE}`;

test('a reserve is lent only on a full disk, and taken back', async () => {
  const small = new SmallDisk(2 * MIB);
  const { disk } = small;
  disk.makeDirectorySync('/store');
  keepReserve(disk, '/store');
  const reserve = new Reserve(disk, '/store', () => small.freeBytes());
  const size = (): Promise<number | undefined> => Promise.resolve(disk.statSync(PATH)?.size);
  assert.equal(await reserve.lend(size), MIB);
  small.fill();
  assert.deepEqual(await Promise.all([reserve.lend(size), reserve.lend(size)]), [0.75 * MIB, 0.75 * MIB]);
  assert.equal(await size(), MIB);
  await reserve.lend(async () => small.fill());
  assert.equal(await size(), 0.75 * MIB, 'another program took what was lent');
  small.capacity += MIB;
  assert.equal(reserve.isFull(), false);
  assert.equal(await size(), MIB);
});

for (const error of ['ENOSPC', 'EIO'] as const) {
  test(`a disk that answers ${error} keeps no part of a reserve, and the store opens`, () => {
    const disk = new SimulatedDisk({ directories: ['/store'] });
    disk.onCall = ({ operation }) => (operation === 'write' ? { error } : undefined);
    keepReserve(disk, '/store');
    assert.equal(disk.statSync(PATH), undefined);
  });
}

test('a reserve that a crash left empty is written again', () => {
  const disk = new SimulatedDisk({ directories: ['/store'] });
  disk.openSync(PATH, { access: 'create' }).closeSync();
  keepReserve(disk, '/store');
  assert.equal(disk.statSync(PATH)?.size, 2 ** 20);
});

/** A reserve of `bytes` on a disk without a free byte. `isQuota`: only a failed write tells of that. */
function onFullDisk(bytes = MIB, isQuota = false) {
  const small = new SmallDisk(2 * MIB);
  small.disk.makeDirectorySync('/store');
  small.disk.put(PATH, new Uint8Array(bytes));
  small.fill();
  const reserve = new Reserve(small.disk, '/store', () => (isQuota ? Infinity : small.freeBytes()));
  return { reserve, size: () => small.usedBytes(PATH) };
}

test('a loan stays, and the disk counts as full, until its last borrower is done', async () => {
  const { reserve, size } = onFullDisk();
  await reserve.lend(async () => {
    await reserve.lend(() => Promise.resolve());
    assert.equal(reserve.isFull(), true);
    assert.equal(size(), 0.75 * MIB);
  });
  assert.equal(size(), MIB);
});

test('an exhausted quota counts as a full disk, although the file system reports free room', () => {
  assert.equal(onFullDisk(MIB, true).reserve.isFull(), true);
});

test('a job gets no loan from the second half of the reserve', async () => {
  const job = (): Promise<string> => Promise.resolve('done');
  assert.equal(await onFullDisk(MIB / 2).reserve.lendToJob(job), 'done');
  assert.equal(await onFullDisk(MIB / 4).reserve.lendToJob(job), undefined);
});

test('a job that fails gives its loan back', async () => {
  const { reserve, size } = onFullDisk();
  const failing = reserve.lendToJob(async () => {
    assert.deepEqual([reserve.isLentToJob, size()], [true, MIB / 2]);
    throw new Error('the job failed');
  });
  await assert.rejects(failing, /the job failed/);
  assert.deepEqual([reserve.isLentToJob, size()], [false, MIB]);
});

test('very many changes at once get a larger loan', async () => {
  const { reserve, size } = onFullDisk(2 * MIB);
  const sizes = await Promise.all(Array.from({ length: 10_000 }, () => reserve.lend(async () => size())));
  assert.deepEqual([sizes.at(-1), size()], [1.5 * MIB, 2 * MIB]);
});

test('growth that meets a quota gives back what it has taken', async () => {
  const small = new SmallDisk(3 * MIB);
  small.disk.makeDirectorySync('/store');
  keepReserve(small.disk, '/store');
  await new Reserve(small.disk, '/store', () => Infinity).growTo(8 * MIB, MIB);
  assert.equal(small.usedBytes(PATH), MIB);
});

test("flushes beside a job may use the free room, but not the job's loan", async () => {
  const small = new SmallDisk(5 * MIB);
  small.disk.makeDirectorySync('/store');
  const reserve = new Reserve(small.disk, '/store', () => small.freeBytes());
  await reserve.growTo(4 * MIB, 0);
  const flush = (): boolean => (reserve.noteFlush(0.75 * MIB), reserve.isFull());
  assert.deepEqual(await reserve.lendToJob(async () => [flush(), flush()], 3 * MIB), [false, true]);
  assert.equal(small.usedBytes(PATH), 4 * MIB);
});
