/**
 * Reads runs from their end. Each read takes about as many bytes as all before it, up to a MiB: a short reading costs a
 * chunk, and a long one few requests. Memory is two reads and the chunk at hand.
 */
import type { FoundRun } from '../coordinator/coordinator.ts';
import { KIB, MIB } from '../limits/limits.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import type { BatchMemory } from '../record/record-index.ts';
import type { StoredChunk } from '../segment/chunk-reader.ts';
import type { Prefetch } from './prefetch.ts';
import {
  batchOf,
  type ChunkSpan,
  holdsRecords,
  isShort,
  type LocatedRun,
  type SegmentAccess,
  wholeSpan,
} from './segment-access.ts';

const READ_BYTES_MIN: number = 4 * KIB;
const READ_BYTES_MAX: number = MIB;
/** A run up to this size costs no more than its segment's footer and one chunk. */
const WHOLE_RUN_BYTES: number = 128 * KIB;
/** Once a reading has taken this much, its next read is under way while the last one is consumed. */
const READ_AHEAD_FROM: number = 256 * KIB;

export class BackwardScan {
  readonly #segments: SegmentAccess;
  readonly #memory: BatchMemory | undefined;
  #takenBytes = 0;

  /** With `memory` each batch is valid until the next one is asked for. */
  constructor(segments: SegmentAccess, memory: BatchMemory | undefined) {
    this.#segments = segments;
    this.#memory = memory;
  }

  /** Size of the next read. */
  get readBytes(): number {
    return Math.max(READ_BYTES_MIN, Math.min(READ_BYTES_MAX, this.#takenBytes));
  }

  took(bytes: number): void {
    this.#takenBytes += bytes;
  }

  /** The run's records in [`from`, `to`), of which it covers some: the last chunk first, each as a forward batch. */
  batches(run: FoundRun, from: number, to: number, prefetch?: Prefetch): AsyncGenerator<RecordBatch> {
    if (!isShort(run)) return this.#chunkByChunk(run, from, to, prefetch);
    this.took(run.byteLength);
    return this.#segments.scan(run, from, { memory: this.#memory, to, prefetch });
  }

  async *#chunkByChunk(run: FoundRun, from: number, to: number, prefetch?: Prefetch): AsyncGenerator<RecordBatch> {
    const fetched = prefetch?.take(run);
    const spans = fetched !== undefined ? [wholeSpan(run)].values() : await this.#spansOf(run, from, to);
    const start = (): Promise<StoredChunk[]> | undefined => {
      const span = spans.next();
      if (span.done === true) return undefined;
      this.took(span.value.length);
      const reading = this.#segments.chunks(run, span.value, fetched);
      // A consumer that stops early never looks at the last read: its failure must not end the process.
      reading.catch(() => undefined);
      return reading;
    };
    for (let reading = start(); reading !== undefined; reading ??= start()) {
      const chunks: StoredChunk[] = await reading;
      reading = this.#takenBytes >= READ_AHEAD_FROM ? start() : undefined;
      for (const chunk of chunks.reverse()) {
        if (holdsRecords(chunk, from, to)) yield batchOf(chunk, from, to, this.#memory);
      }
    }
  }

  async #spansOf(run: FoundRun, from: number, to: number): Promise<Iterator<ChunkSpan>> {
    const isWhole = run.chunks === 1 || run.byteLength <= Math.max(WHOLE_RUN_BYTES, this.readBytes);
    if (isWhole) return [wholeSpan(run)].values();
    return this.#spansIn(await this.#segments.locate(run), run, from, to);
  }

  *#spansIn({ reader: { footer }, entry }: LocatedRun, run: FoundRun, from: number, to: number): Generator<ChunkSpan> {
    const base = entry.relative ? run.firstOffset : 0;
    const chunksEnd = entry.firstChunk + entry.chunks;
    const lowest = footer.chunkForOffset(entry, from - base) ?? entry.firstChunk;
    for (let end = (footer.chunkForOffset(entry, to - 1 - base) ?? chunksEnd - 1) + 1; end > lowest;) {
      const endPosition = end < chunksEnd ? footer.chunkPosition(end) : run.byteOffset + run.byteLength;
      const nextOffset = end < chunksEnd ? base + footer.chunkFirstOffset(end) : run.nextOffset;
      let first = end - 1;
      while (first > lowest && endPosition - footer.chunkPosition(first - 1) <= this.readBytes) first -= 1;
      const position = footer.chunkPosition(first);
      yield {
        position,
        length: endPosition - position,
        firstOffset: base + footer.chunkFirstOffset(first),
        nextOffset,
      };
      end = first;
    }
  }
}
