/** Copies one segment from one object store to another, in a pool worker: writers of directories block. */
import type { ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { type CopiedSegment, copySegment } from '../../segment/copy.ts';
import type { SegmentSource } from '../../segment/source.ts';
import { repeatIfLost } from './lost-uploads.ts';

/** Plain data: it crosses a thread. */
export interface CopyJob {
  readonly type: 'copy';
  readonly from: ObjectStoreDescriptor;
  readonly to: ObjectStoreDescriptor;
  readonly key: string;
  readonly bytes: number;
  /** Of the original's footer: 16 hexadecimal digits. */
  readonly checksum: string;
  /** Of the original. */
  readonly storeId: Uint8Array;
  /** Whose the copy is; by default the original's. */
  readonly newStoreId?: Uint8Array;
  /** A shared word that counts the reads, so that a slow copy can be told from one that hangs. */
  readonly steps?: Int32Array;
  /** What the writer may hold. Default what it wants. */
  readonly memoryBytes?: number;
}

/** Where copies are made: worker threads in production, in place in tests. */
export interface CopyRunner {
  copy(job: CopyJob): Promise<CopiedSegment>;
  close(): Promise<void>;
}

export async function runCopyJob(job: CopyJob, from: ObjectStore, to: ObjectStore): Promise<CopiedSegment> {
  const { key: objectKey, bytes: size, storeId } = job;
  const source: SegmentSource = {
    size,
    read: (position, length, into) => {
      if (job.steps !== undefined) Atomics.add(job.steps, 0, 1);
      return from.read(objectKey, position, length, undefined, into);
    },
  };
  const expected = { objectKey, storeId, checksum: BigInt(`0x${job.checksum}`) };
  const { memoryBytes = Infinity } = job;
  const memory = to.writerMemory;
  const held = memory !== undefined && memoryBytes < memory.ample ? Math.max(memory.least, memoryBytes) : undefined;
  return repeatIfLost(async () =>
    copySegment(source, expected, await to.create(objectKey, held, size), job.newStoreId),
  );
}

export function checksumText(checksum: bigint): string {
  return checksum.toString(16).padStart(16, '0');
}
