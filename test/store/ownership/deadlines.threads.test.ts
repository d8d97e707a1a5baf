/** A store that may not delete its objects promises no erasure. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { coded, listing } from '../../support/test-store.ts';
import { assertWhole, filled, owns } from './ownership-site.ts';

const REFUSED = coded('ERR_MILLRACE_NOT_OWNER', 'deletion deadline', 'takeOver');

test('a copy with a deadline only reads until it takes over, and then erases', async (t) => {
  const site = await filled(t);
  const original = await site.open();
  await (await original.stream('s')).configure({ deletionDeadline: 60_000 });
  await original.close();
  const dir = site.copy();
  const before = listing(site.objects);
  await assert.rejects(site.open({ dir }), REFUSED);
  assert.deepEqual(listing(site.objects), before);
  await assertWhole(site.open({ dir, readOnly: true }));
  assert.equal(await owns(site.open()), true);
  await (await site.open({ dir, takeOver: true })).close();
  const moved = await site.open({ dir });
  await moved.deleteStream('s');
  await moved.compact();
  assert.deepEqual(site.segments(), []);
});

test('a copy that still has to erase a deleted stream is refused too', async (t) => {
  const site = await filled(t);
  const original = await site.open({ compaction: { deleteGrace: 3_600_000 } });
  await (await original.stream('s')).configure({ deletionDeadline: 86_400_000 });
  await original.deleteStream('s');
  await original.close();
  await assert.rejects(site.open({ dir: site.copy() }), REFUSED);
});

test('a copy without a deadline writes, and takes none', async (t) => {
  const site = await filled(t);
  const store = await site.open({ dir: site.copy() });
  store.on('deletionFailed', () => undefined);
  const stream = await store.stream('s');
  await assert.rejects(store.stream('new', { ifNew: { deletionDeadline: 60_000 } }), REFUSED);
  await assert.rejects(stream.configure({ deletionDeadline: 60_000 }), REFUSED);
  await stream.configure({ compression: 'none' });
  assert.deepEqual([await store.findStream('new'), stream.config.deletionDeadline], [undefined, undefined]);
  assert.equal(await stream.append('more'), 10);
});
