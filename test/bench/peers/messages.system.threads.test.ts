import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { millrace } from '../../../bench/peers/adapters/millrace.ts';
import { Producer } from '../../../bench/peers/ingest.ts';
import { messagePool, PUBLISHER } from '../../../bench/peers/messages.ts';
import { open } from '../../../src/index.ts';

suite('messages in the comparison', () => {
  const pool = messagePool(100);

  test('are repeatable, with keys and header values that vary', () => {
    assert.deepEqual(pool, messagePool(100));
    assert.ok(new Set(pool.map(({ key }) => key)).size > 4_000);
    assert.equal(new Set(pool.map(({ traceId }) => traceId)).size, pool.length);
  });

  for (const shape of ['alone', 'key', 'headers', 'publisher'] as const) {
    test(`are stored by millrace in the shape ${shape}`, async (context) => {
      const dir = mkdtempSync(join(tmpdir(), 'millrace-messages-'));
      context.after(() => rmSync(dir, { recursive: true }));
      const producer = new Producer(pool);
      const limits = { window: 4, groups: 1, streams: 1, records: 10, seconds: Infinity } as const;
      const log = await millrace.openText!({ dir, recordBytes: 100, ...limits, ...producer.answers }, shape);
      await producer.run(log, limits);
      await log.close();
      const store = await open({ dir });
      const stream = await store.stream('stream-0');
      const { value, key, headers } = (await stream.get(9))!;
      const lastId = await stream.publisher(PUBLISHER).lastPublishingId();
      await store.close();
      assert.equal(value?.toString(), pool[9]!.value);
      assert.equal(key?.toString(), shape === 'key' || shape === 'headers' ? pool[9]!.key : undefined);
      assert.equal(headers.length, shape === 'headers' ? 2 : 0);
      assert.equal(lastId, shape === 'publisher' ? 10 : undefined);
    });
  }
});
