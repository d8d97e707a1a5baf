/** The oracle sees what compressed WAL blocks hold. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PAGE_BYTES } from '../../src/base/bytes.ts';
import { SeededRandom } from '../../src/base/random.ts';
import { DIRECTORY, Machine } from './machine.ts';
import { MARKER, valueOf } from './oracle.ts';
import { findIn, storedFiles } from './stored-bytes.ts';

const SLOT = `${DIRECTORY}/wal/lane-000-slot-000.wal`;

test('markers are found in a compressed block, and those of large values even without its first page', async () => {
  const machine = new Machine();
  const store = await machine.open({ wal: { slots: 2, slotBytes: 64 * 1024, compression: 'always' } });
  const stream = await machine.finish(store.stream('values'));
  const random = new SeededRandom(1);
  const sizes = [16, 20_000, 16, 1_000];
  const markers = sizes.map((_, index) => `<<v100${index}>>`);
  await machine.finish(stream.appendMany(markers.map((marker, index) => valueOf(marker, sizes[index]!, random))));
  machine.kill();
  const { disk } = machine;
  const found = (): string[] => [...findIn(storedFiles(disk, DIRECTORY), MARKER).keys()].sort();
  const content = Buffer.from(disk.contentOf(SLOT));
  assert.ok(!content.includes('<<v1002>>') && !content.includes('<<v1003>>'), 'compression hides them');
  assert.deepEqual(found(), markers);
  disk.put(SLOT, content.fill(0, PAGE_BYTES, 2 * PAGE_BYTES));
  assert.deepEqual(found(), ['<<v1001>>', '<<v1003>>']);
});
