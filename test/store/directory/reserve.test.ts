import assert from 'node:assert/strict';
import { test } from 'node:test';
import { giveUpReserve, keepReserve, RESERVE_FILE } from '../../../src/store/directory/reserve.ts';
import { SimulatedDisk } from '../../../src/testing/disk/simulated-disk.ts';

const PATH = `/store/${RESERVE_FILE}`;

test('a reserve is made once, and given up once', () => {
  const disk = new SimulatedDisk({ directories: ['/store'] });
  assert.equal(giveUpReserve(disk, '/store'), false);
  keepReserve(disk, '/store');
  keepReserve(disk, '/store');
  assert.equal(disk.statSync(PATH)?.size, 2 ** 20);
  assert.equal(giveUpReserve(disk, '/store'), false, 'outside a store, a file of that name is not ours');
  disk.openSync('/store/STORE', { access: 'create' }).closeSync();
  assert.equal(giveUpReserve(disk, '/store'), true);
  assert.equal(disk.statSync(PATH), undefined);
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
