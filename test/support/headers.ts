/** Records with headers, and how they must come back. */
import assert from 'node:assert/strict';
import type { RecordHeader, Stream, StreamRecord } from '../../src/index.ts';
import { collect } from './test-store.ts';

export type Content = Pick<StreamRecord, 'key' | 'value' | 'headers'>;

/** Every mix of key or none, value or tombstone, and no, one or several headers. `bytes`: of a large header. */
export function mixedRecords(count: number, bytes = 10): Content[] {
  return Array.from({ length: count }, (_, index) => {
    const headers: RecordHeader[] = [
      ['trace', Buffer.from(`${index} `.padEnd(bytes, 'trace'))],
      ['größe', null],
      ['trace', Buffer.alloc(0)],
    ];
    const key = [null, Buffer.from(`key ${index}`), Buffer.alloc(0)][index % 3] ?? null;
    return { key, value: index % 5 === 4 ? null : Buffer.from(`value ${index}`), headers: headers.slice(0, index % 4) };
  });
}

export function contentOf({ key, value, headers }: Content): Content {
  return { key, value, headers };
}

export function userBytesOf(records: readonly Content[]): number {
  const parts = records.flatMap(({ key, value, headers }) => [key, value, ...headers.flat()]);
  return parts.reduce((sum: number, part) => sum + Buffer.byteLength(part ?? ''), 0);
}

/** Every way to read gives `expected`, and `info` counts them. */
export async function checkContent(stream: Stream, expected: readonly Content[]): Promise<void> {
  const records = await collect(stream.read());
  assert.deepEqual(records.map(contentOf), expected);
  assert.deepEqual(await collect(stream.read({ reverse: true })), records.toReversed());
  let next = 0;
  for await (const batch of stream.readBatches({ reuse: true })) {
    for (let index = 0; index < batch.length; index += 1) {
      const content = { key: batch.key(index), value: batch.value(index), headers: batch.headers(index) };
      assert.deepEqual(content, expected[next++]);
    }
  }
  assert.equal(next, expected.length);
  for (const record of records) assert.deepEqual(await stream.get(record.offset), record);
  assert.equal((await stream.info()).userBytes, userBytesOf(expected));
}
