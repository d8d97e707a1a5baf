/** Which codecs the chunks of a store have. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Store } from '../../src/index.ts';
import { chunkBytes } from '../../src/segment/chunk-format.ts';
import { readStoredChunk } from '../../src/segment/chunk-reader.ts';
import { describeChunk } from '../../src/segment/describe.ts';

/** The distinct codecs of each stream's live chunks that hold records, for a store with its objects in `dir`. */
export async function codecsByStream(store: Store, dir: string): Promise<Record<string, string[]>> {
  const codecs: Record<string, string[]> = {};
  for (const { key: objectKey } of await store.objects()) {
    const bytes = readFileSync(join(dir, 'objects', objectKey));
    for (const { stream = '', byteOffset, byteLength } of (await store.describeObject(objectKey)).runs) {
      for (let position = byteOffset; position < byteOffset + byteLength;) {
        const chunk = describeChunk(readStoredChunk(bytes, position, { objectKey, position }));
        if (chunk.records > 0) codecs[stream] = [...new Set([...(codecs[stream] ?? []), chunk.codec])].sort();
        position += chunkBytes(chunk.storedBytes, chunk.trailerBytes);
      }
    }
  }
  return codecs;
}

/** The magic and version of a packed chunk. */
export const PACKED_CHUNK = Buffer.from('MRCK\x03\x00', 'latin1');
export const BLOOM_CHUNK = Buffer.from('MRCK\x04\x00', 'latin1');

/** Whether a file of the store's objects has a chunk with this magic and version. */
export function holdsChunk(dir: string, start: Buffer): boolean {
  const objects = join(dir, 'objects');
  const names = existsSync(objects) ? readdirSync(objects, { recursive: true, encoding: 'utf8' }) : [];
  return names.some((name) => name.endsWith('.seg') && readFileSync(join(objects, name)).includes(start));
}
