/** Consumers of a stream whose oldest records are removed, for every kind of store. */
import assert from 'node:assert/strict';
import type { ReadOptions, Store, Stream } from '../../src/index.ts';
import { coded, collect, numbered } from './test-store.ts';

/** Where a consumer resumes, and the gaps that it is told of. */
export async function resumed(
  stream: Stream,
  reference: string,
  options: ReadOptions = {},
): Promise<{ at: number | undefined; gaps: number[][] }> {
  const gaps: number[][] = [];
  const skipped = (from: number, to: number): void => void gaps.push([from, to]);
  const [first] = await collect(stream.read({ from: { reference }, limit: 1, skipped, ...options }));
  return { at: first?.offset, gaps };
}

/** Trims `orders` to offset 10, which overtakes `slow` and `late`, but not `done`. */
export async function overtake(store: Store): Promise<void> {
  const stream = await store.stream('orders');
  await stream.appendMany(numbered(10));
  await stream.storeOffset('slow', 4);
  await stream.storeOffset('done', 9, { durable: true });
  await store.flush();
  await stream.appendMany(numbered(5));
  await store.flush();
  await stream.trim(10);
  await stream.storeOffset('late', 8, { durable: true });
}

/** Asserts what `overtake` has left. */
export async function checkOvertaken(store: Store): Promise<void> {
  const stream = await store.stream('orders');
  assert.deepEqual(await stream.offsets(), [
    { reference: 'done', offset: 9, lag: 5 },
    { reference: 'late', offset: 8, lag: 5, overtaken: true },
    { reference: 'slow', offset: 4, lag: 5, overtaken: true },
  ]);
  assert.deepEqual(await stream.lags(), await stream.offsets());
  assert.deepEqual([await stream.queryOffset('done'), await stream.queryOffset('slow')], [9, 4]);
  await assert.rejects(resumed(stream, 'slow', { onTrimmed: 'error' }), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
  assert.deepEqual(await resumed(stream, 'slow', { onTrimmed: 'skip' }), { at: 10, gaps: [[5, 10]] });
  assert.deepEqual(await resumed(stream, 'late'), { at: 10, gaps: [[9, 10]] });
  for (const reference of ['done', 'new']) assert.deepEqual(await resumed(stream, reference), { at: 10, gaps: [] });
}
