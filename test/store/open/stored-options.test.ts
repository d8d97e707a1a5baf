/** The compaction options that a store remembers. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import type { OpenOptions } from '../../../src/index.ts';
import { coded, StoreFolder } from '../../support/test-store.ts';

async function optionsAfter(folder: StoreFolder, options?: Partial<OpenOptions>): Promise<unknown> {
  await using store = await folder.open(options);
  return store.catalogue.compactionGiven;
}

test('they hold until an opening passes others', async (t) => {
  const folder = new StoreFolder(t);
  const compaction = { tombstoneRetention: 5_000 };
  await optionsAfter(folder, { compaction });
  for (const options of [{}, { compaction: false }, { readOnly: true }, {}] as const)
    assert.deepEqual(await optionsAfter(folder, options), compaction);
  assert.deepEqual(await optionsAfter(folder, { compaction: { minAge: 1 } }), { minAge: 1 });
  await optionsAfter(folder, { compaction: {} });
  assert.deepEqual(await optionsAfter(folder), {});
});

test('damaged ones keep out a writer that does not replace them', async (t) => {
  const folder = new StoreFolder(t);
  await optionsAfter(folder);
  writeFileSync(folder.path('manifest', 'COMPACTION-OPTIONS'), 'tombstoneRetention=\n');
  await assert.rejects(folder.open(), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'option compaction replaces them'));
  for (const options of [{ readOnly: true }, { compaction: {} }, {}])
    assert.deepEqual(await optionsAfter(folder, options), {});
});
