/** The compaction options that a store remembers. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import type { OpenOptions } from '../../../src/index.ts';
import { warningsOf } from '../../support/coded-warnings.ts';
import { coded, StoreFolder } from '../../support/test-store.ts';

async function optionsAfter(folder: StoreFolder, options?: Partial<OpenOptions>): Promise<unknown> {
  await using store = await folder.open(options);
  return store.catalogue.compactionGiven;
}

test('each holds until an opening names it', async (t) => {
  const folder = new StoreFolder(t);
  const compaction = { tombstoneRetention: 5_000 };
  await optionsAfter(folder, { compaction });
  for (const options of [{}, { compaction: false }, { readOnly: true }, { compaction: {} }, {}] as const)
    assert.deepEqual(await optionsAfter(folder, options), compaction);
  assert.deepEqual(await optionsAfter(folder, { compaction: { minAge: 1 } }), { ...compaction, minAge: 1 });
  const unnamed = { minAge: undefined, interval: '1s' } as never;
  assert.deepEqual(await optionsAfter(folder, { compaction: unnamed }), { ...compaction, minAge: 1, interval: 1_000 });
  await optionsAfter(folder, { compaction: { minAge: null, interval: null } });
  assert.deepEqual(await optionsAfter(folder, { readOnly: true, compaction: null }), {});
  assert.deepEqual(await optionsAfter(folder), compaction);
  await optionsAfter(folder, { compaction: null });
  assert.deepEqual(await optionsAfter(folder), {});
});

test("only those that contradict a program's options give way, and the program still starts", async (t) => {
  const folder = new StoreFolder(t);
  const warnings = warningsOf(t, 'MILLRACE_COMPACTION_OPTIONS');
  const kept = { heartbeat: 100, lease: 1_000, tombstoneRetention: 5_000 };
  await optionsAfter(folder, { compaction: { ...kept, targetBytes: '500MB' } });
  const compaction = { maxBytes: 200_000_000 };
  for (const options of [{ compaction }, {}])
    assert.deepEqual(await optionsAfter(folder, options), { ...kept, ...compaction });
  assert.match(warnings().join(), /forgotten compaction\.targetBytes,/);
});

test('corrupt ones keep out a writer that does not replace them', async (t) => {
  const folder = new StoreFolder(t);
  await optionsAfter(folder);
  writeFileSync(folder.path('manifest', 'COMPACTION-OPTIONS'), 'tombstoneRetention=\n');
  for (const options of [{}, { compaction: { minAge: 1 } }])
    await assert.rejects(folder.open(options), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'compaction: null'));
  for (const options of [{ readOnly: true }, { compaction: { tombstoneRetention: null } }, {}])
    assert.deepEqual(await optionsAfter(folder, options), {});
});
