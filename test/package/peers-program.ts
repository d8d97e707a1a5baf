/** Runs in a project with the oldest peer dependencies, from which it imports the package. */
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { SeededRandom } from '../../src/base/random.ts';
import type * as Millrace from '../../src/index.ts';
import { MemoryObjectStore } from '../../src/object/memory-object-store.ts';
import type * as Postgres from '../../src/postgres.ts';
import type * as S3 from '../../src/s3.ts';
import type * as Testing from '../../src/testing/index.ts';
import { openOver } from '../coordinator/fixture.ts';

const PART_BYTES = 5 * 1024 * 1024;

type Options<Make extends (options: never) => unknown> = Parameters<Make>[0];
type SharedOptions = Pick<Millrace.OpenOptions, 'objects' | 'coordinator' | 'dir'>;

/** Two stores, one after the other: appends, a merge, tracking, a trim, a listing and a deletion. */
async function tour({ open }: typeof Millrace, options: SharedOptions, valueBytes: number): Promise<void> {
  const values = Array.from({ length: 3 }, () => randomBytes(valueBytes));
  const hashOf = (value: Uint8Array | null): string =>
    createHash('sha1')
      .update(value ?? '')
      .digest('hex');
  const first = await open({ ...options, wal: false });
  const stream = await first.stream('s');
  for (const [index, value] of values.entries()) await stream.publisher('p').append(index + 1, value);
  await stream.storeOffset('reader', 1, { durable: true });
  await first.close();

  const store = await open({ ...options, wal: false, compaction: { deleteGrace: 0 } });
  const again = await store.stream('s');
  assert.ok((await store.compact({ force: true })).jobs > 0);
  assert.equal(await again.append('last', { expectedOffset: 3 }), 3);
  assert.equal(await again.queryOffset('reader'), 1);
  assert.equal(await again.publisher('p').lastPublishingId(), 3);
  await again.trim(1);
  const read: [number, string][] = [];
  for await (const { offset, value } of again.read()) read.push([offset, hashOf(value)]);
  assert.deepEqual(read, [...[...values, Buffer.from('last')].map(hashOf).entries()].slice(1));
  assert.deepEqual((await store.verify()).problems, []);
  await store.deleteStream('s');
  await store.compact();
  await store.close();
}

export async function usePostgres(
  library: typeof Millrace,
  { postgres }: typeof Postgres,
  options: Options<typeof Postgres.postgres>,
): Promise<void> {
  await tour(library, { objects: 'objects', coordinator: postgres(options) }, 100);
}

/** The merged segment takes a multipart upload. */
export function useS3(library: typeof Millrace, { s3 }: typeof S3, options: Options<typeof S3.s3>): Promise<void> {
  return tour(library, { dir: 'store', objects: s3({ ...options, partBytes: PART_BYTES }) }, PART_BYTES / 2);
}

/** Declares the contract suites, which are what uses fast-check. */
export function declareContracts(testing: typeof Testing): void {
  testing.objectStoreContract('memory', async () => {
    const store = new MemoryObjectStore();
    return { store, dispose: () => store.close() };
  });
  testing.coordinatorContract('embedded', (clock, times) => {
    const disk = new testing.SimulatedDisk({ directories: ['/store'] });
    const random = new SeededRandom(1);
    const open = async (): Promise<Testing.OpenedCoordinator> => {
      const coordinator = await openOver(disk, { clock, times, random });
      return { coordinator, reopen: () => coordinator.close().then(open), dispose: () => coordinator.close() };
    };
    return open();
  });
}
