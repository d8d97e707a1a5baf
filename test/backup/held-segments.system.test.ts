/** Read-only processes beside a writer that deletes segments without a grace. */
import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { verifyBackup } from '../../src/index.ts';
import { StoreFolder } from '../support/test-store.ts';

const SEGMENTS = 12;

test('a read-only backup finishes although every segment is deleted while it copies', async (t) => {
  const folder = new StoreFolder(t);
  const writer = await folder.open();
  const stream = await writer.stream('s');
  for (let index = 0; index < SEGMENTS; index += 1) {
    await stream.append(`record ${index}`);
    await writer.flush();
  }
  const segments = folder.path('objects', 'segments');
  const progress = (): void => {
    for (const name of readdirSync(segments)) rmSync(join(segments, name));
  };
  const target = join(folder.parent, 'backups');
  const report = await (await folder.open({ readOnly: true })).backup(target, { progress });
  assert.deepEqual([report.records, report.copiedObjects], [SEGMENTS, SEGMENTS]);
  assert.deepEqual((await verifyBackup(target)).problems, []);
});
