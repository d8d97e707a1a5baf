/**
 * Random histories of a compacted stream whose live keys fit its limit, against a map, through the stream and through a
 * feed.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { Store } from '../../../src/index.ts';
import { shortOrLong } from '../../support/length.ts';
import { SimulatedHost } from '../../support/simulated-host.ts';
import { collect } from '../../support/test-store.ts';

const HOUR = 3_600_000;
const [KEYS, VALUE_BYTES, MAX_BYTES] = [12, 100, 2_000];

const keys = fc.nat(KEYS - 1).map(String);
/** How far a record's timestamp is from the clock. */
const skews = fc.constantFrom(0, 0, -9_000 * HOUR, 9_000 * HOUR);
const steps = fc.record({
  writes: fc.array(fc.record({ key: keys, times: fc.constantFrom(1, 1, 30), deletes: fc.boolean(), skew: skews }), {
    maxLength: 4,
  }),
  then: fc.constantFrom('wait', 'wait', 'pause', 'expire', 'reopen', 'consume'),
});

function replay(records: readonly { key?: unknown; value: Buffer | null }[], into = new Map<string, string>()) {
  for (const { key, value } of records) {
    if (value === null) into.delete(String(key));
    else into.set(String(key), String(value));
  }
  return into;
}

async function sourcesOf(store: Store) {
  const feed = await store.feed('all', { prefix: '' });
  return [
    await store.stream('table', { ifNew: { cleanup: 'compact', retention: { maxBytes: MAX_BYTES } } }),
    feed,
  ] as const;
}

test('a compacted stream keeps its live keys, and a consumer has them all or is told of a gap', async (t) => {
  t.mock.method(process, 'emitWarning', () => undefined);
  let gaps = 0;
  await fc.assert(
    fc.property(fc.array(steps, { minLength: 12, maxLength: 24 }), async (history) => {
      const host = new SimulatedHost(t);
      let store = await host.open();
      const model = new Map<string, string>();
      const views = [new Map<string, string>(), new Map<string, string>()];
      let written = 0;
      for (const { writes, then } of history) {
        const sources = await sourcesOf(store);
        for (const { key, times, deletes, skew } of writes) {
          const values = Array.from({ length: times }, () => Buffer.from(String((written += 1)).padEnd(VALUE_BYTES)));
          const timestamp = host.time.now() + skew;
          const records = [...values, ...(deletes ? [null] : [])].map((value) => ({ key, value, timestamp }));
          await sources[0].appendMany(records);
          replay(records, model);
        }
        await store.flush();
        await host.pass(20_000, 2);
        if (then === 'pause') store.pauseCompaction();
        if (then === 'expire') {
          await store.compact({ force: true });
          await host.pass(25 * HOUR);
          await store.compact({ force: true });
          assert.ok((await sources[0].info()).userBytes <= MAX_BYTES);
        }
        for (const [index, source] of sources.entries()) {
          type Read = { key?: unknown; value: Buffer | null; offset: number; position?: number };
          assert.deepEqual(replay(await collect<Read>(source.read())), model);
          if (then !== 'consume') continue;
          const before = gaps;
          const records = await collect<Read>(
            source.read({ from: { reference: 'c' }, skipped: () => void (gaps += 1) }),
          );
          if (gaps > before) views[index] = new Map(model);
          else assert.deepEqual(replay(records, views[index]), model);
          const last = records.at(-1);
          if (last !== undefined) await source.storeOffset('c', last.position ?? last.offset, { durable: true });
        }
        if (then !== 'reopen') continue;
        await store.close();
        store = await host.open();
      }
      await store.close();
    }),
    { numRuns: shortOrLong(4, 100) },
  );
  assert.ok(gaps > 0);
});
