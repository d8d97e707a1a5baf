/** The golden store with growing WAL files. They start with two pages, so that the fixture stays small. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { PAGE_BYTES } from '../../src/base/bytes.ts';
import { readIdentity } from '../../src/store/directory/identity.ts';
import { openIn, SimulatedDisk, SimulatedEnvironment } from '../../src/testing/index.ts';
import { createSlotFiles } from '../../src/wal/slot-files.ts';
import { copyOut } from './compressed-recipe.ts';

const DIRECTORY = '/store';
const WAL = { slots: 3, slotBytes: 64 * 1024, flushInterval: 3_600_000, compression: 'never' } as const;
const START = 1_700_000_000_000;

/** Killed between the zeros and the header of the second file, with two slot generations in flight. */
export async function makeGrowing(dir: string): Promise<void> {
  const disk = new SimulatedDisk();
  const environment = new SimulatedEnvironment({ fileSystem: disk });
  const options = { dir: DIRECTORY, wal: WAL, compaction: false } as const;
  await (await openIn(environment, options)).close();
  const directory = `${DIRECTORY}/wal`;
  for (const name of disk.listSync(directory)) disk.removeSync(`${directory}/${name}`);
  const storeId = readIdentity(disk, DIRECTORY);
  assert.ok(storeId !== undefined);
  await createSlotFiles({ fileSystem: disk, directory, storeId, lane: 0 }, WAL, 2 * PAGE_BYTES);
  const store = await openIn(environment, options);
  const orders = await store.stream('orders');
  copyOut(disk, DIRECTORY, dir);
  let killed: SimulatedDisk | undefined;
  disk.onStep = ({ operation, path }) => {
    const isLong = path.endsWith('slot-001.wal') && disk.contentOf(path).length > 6 * PAGE_BYTES;
    if (operation === 'write' && isLong) killed ??= disk.copy();
  };
  for (let number = 0; killed === undefined; number += 1) {
    await orders.append(`record ${number}`.padEnd(300, ' mill'), { timestamp: START + number });
  }
  copyOut(killed, directory, join(dir, 'wal'));
  await store.close();
  environment.dispose();
}
