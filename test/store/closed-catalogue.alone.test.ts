import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { checkRoomToCreate } from '../../src/coordinator/state/stream-limit.ts';
import { open } from '../../src/index.ts';
import { usedOldBytes } from '../../src/limits/heap.ts';
import { MIB } from '../../src/limits/limits.ts';
import { collectGarbage } from '../support/garbage.ts';
import { numbered, StoreFolder } from '../support/test-store.ts';

function liveBytes(): number {
  collectGarbage();
  return usedOldBytes();
}

test('a closed store that the program still holds leaves the heap to the next', async (t) => {
  const folder = new StoreFolder(t);
  const writer = await folder.open();
  const metadata = (name: string) => ({ note: name.padEnd(5_000, '語') });
  await Promise.all(numbered(1_000).map((name) => writer.stream(name, { metadata: metadata(name) }).then(() => name)));
  // One store at a time: a reader beside the writer would load its closing snapshot, and add that to the heap.
  for (const opened of [() => writer, () => open({ dir: folder.dir, readOnly: true })]) {
    const store = await opened();
    t.after(() => store.close());
    assert.equal((await store.streams()).length, 1_000);
    const before = liveBytes();
    await store.close();
    const freed = before - liveBytes();
    assert.ok(freed > 7 * MIB, `${freed} bytes were freed`);
  }
});

test('nor does a refusal that the program still holds keep the catalogue', async () => {
  const refuse = () => {
    const catalogue = {
      ...{ streams: { size: 1 }, catalogueBytes: 1, heapBytes: 1 },
      create() {
        checkRoomToCreate(this, 's');
      },
    };
    try {
      catalogue.create();
    } catch (error) {
      return { error, catalogue: new WeakRef(catalogue) };
    }
    return assert.fail('no refusal');
  };
  const { error, catalogue } = refuse();
  await nextTurn();
  collectGarbage();
  assert.equal(catalogue.deref(), undefined);
  assert.match(String((error as Error).stack), /cannot create stream s.*checkRoomToCreate/s);
});
