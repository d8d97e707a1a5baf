/** Small runs, read, verified and decoded once for all followers of their stream. Each follower gets its own copy. */
import { lru } from '../base/lru.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import { KIB, MIB } from '../limits/limits.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import type { Prefetch } from './prefetch.ts';
import type { SegmentAccess } from './segment-access.ts';

const KEPT_BYTES: number = 8 * MIB;
const RUN_BYTES_MAX: number = 2 * MIB;
/** Memory beside keys and values: headers and index entries, and the read buffer that an uncompressed chunk keeps. */
const RECORD_OVERHEAD_BYTES = 64;
const RUN_OVERHEAD_BYTES: number = 32 * KIB;

interface Scan {
  readonly batches: Promise<RecordBatch[]>;
  readonly bytes: number;
}

export class SharedScans {
  readonly #segments: SegmentAccess;
  readonly #scans = lru<string, Scan>(KEPT_BYTES, { weigh: ({ bytes }) => bytes });

  constructor(segments: SegmentAccess) {
    this.#segments = segments;
  }

  /** As `SegmentAccess.scan`; `undefined` for a run that is too large to be held whole. */
  scan(run: FoundRun, from: number, prefetch?: Prefetch): AsyncGenerator<RecordBatch> | undefined {
    const bytes = run.userBytes + run.records * RECORD_OVERHEAD_BYTES + RUN_OVERHEAD_BYTES;
    return bytes > RUN_BYTES_MAX ? undefined : this.#copies(run, from, bytes, prefetch);
  }

  clear(): void {
    this.#scans.clear();
  }

  async *#copies(run: FoundRun, from: number, bytes: number, prefetch?: Prefetch): AsyncGenerator<RecordBatch> {
    const key = `${run.objectKey}:${run.byteOffset}:${from}:${run.endOffset}`;
    let scan = this.#scans.get(key);
    if (scan === undefined) {
      this.#scans.set(key, (scan = { batches: this.#read(run, from, prefetch), bytes }));
      scan.batches.catch(() => this.#scans.delete(key));
    }
    for (const batch of await scan.batches) yield batch.copy();
  }

  async #read(run: FoundRun, from: number, prefetch?: Prefetch): Promise<RecordBatch[]> {
    const batches: RecordBatch[] = [];
    for await (const batch of this.#segments.scan(run, from, { prefetch })) batches.push(batch);
    return batches;
  }
}
