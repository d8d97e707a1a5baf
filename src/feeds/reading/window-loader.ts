/**
 * Loads the records of a window into `HeldRecords`, strand by strand. It reads the memtable before it asks the
 * coordinator for runs. A record that a flush takes from the memtable meanwhile is thus in the coordinator's answer.
 */
import { readUint64, viewOf } from '../../base/bytes.ts';
import { inSlices, type Sliced, Slicer } from '../../base/slices.ts';
import type { FoundRuns } from '../../coordinator/coordinator.ts';
import { originOf } from '../../read/fetch.ts';
import { isUnwanted, type RunPart } from '../../read/plan.ts';
import type { ReadFilter } from '../../read/read-filter.ts';
import { type ChunkTaker, ScatteredChunks } from './scattered-chunks.ts';
import type { RecordTaker } from '../spill/spill-rows.ts';
import { FRAME_FIELD, FRAME_HEADER_BYTES } from '../../record/frame-format.ts';
import { type FrameHeader, readFrameHeader, walkFrames } from '../../record/frame-reader.ts';
import { segmentFramesCorrupt } from '../../record/record-batch.ts';
import { walkRecords } from '../../record/record-walk.ts';
import { lazyChunkBody, type StoredChunk } from '../../segment/chunk-reader.ts';
import type { StreamContext } from '../../stream/context.ts';
import type { HeldRecords } from './held-records.ts';
import { locate, looksOf } from './strand-lookups.ts';
import type { Strand } from './strand.ts';
import type { Spill } from '../spill/spill.ts';

/** The most runs that one query to the coordinator may return, over all of its strands. */
const ANSWER_RUNS_MAX = 4_096;
/**
 * A *part* is a range of offsets that is wanted from one run. The loader collects about this many before it reads them.
 */
const PARTS_MAX: number = 2 ** 15;
/** The most offsets of one stream that are copied from the memtable without a chance to pause. */
const OFFSETS_AT_ONCE = 2_048;
/** What each step costs in microseconds, roughly. A `Slicer` adds the costs up to decide when to pause. */
const WORK = { memtableVisit: 1, byte: 1 / 512 };

type Corrupt = ReturnType<typeof segmentFramesCorrupt>;
const MEMORY_CORRUPT: Corrupt = segmentFramesCorrupt({ name: 'the memtable', baseOffset: 0 });

interface Wanted {
  readonly strand: Strand;
  readonly from: number;
  readonly to: number;
}

type Part = Wanted & RunPart;

export class WindowLoader implements ChunkTaker<Part> {
  readonly filter: ReadFilter | undefined;
  readonly check: () => void;
  readonly #context: StreamContext;
  readonly #held: HeldRecords;
  readonly #chunks: ScatteredChunks<Part>;
  readonly #slicer = new Slicer();

  constructor(context: StreamContext, spill: Spill, held: HeldRecords, check: () => void) {
    this.filter = held.filter;
    this.check = check;
    this.#context = context;
    this.#held = held;
    const source = { segments: context.segments, spill, objectSize: (key: string) => context.objectSize(key) };
    this.#chunks = new ScatteredChunks<Part>(source, this);
  }

  /**
   * Returns the strands that are still in the window, which ends earlier than planned if its records take too much
   * memory.
   */
  async load(all: readonly Strand[]): Promise<Strand[]> {
    const isInside = (strand: Strand): boolean => strand.firstSlot(0, Infinity) < this.#held.end;
    await inSlices(this.#takeUnflushed(all), this.#slicer);
    // Look up even the strands that the memtable had in full, because only the coordinator knows every removal.
    let pending = all.filter(isInside);
    for (let maxRuns = 2; pending.length > 0; maxRuns = Math.min(4 * maxRuns, ANSWER_RUNS_MAX)) {
      const count = ANSWER_RUNS_MAX / maxRuns;
      for (let at = 0; at < pending.length; at += count) await this.#locate(pending.slice(at, at + count), maxRuns);
      pending = pending.filter((strand) => strand.firstSlot(strand.from, strand.to) < this.#held.end);
    }
    if (this.#chunks.size > 0) await this.#chunks.read();
    return all.filter(isInside);
  }

  wants(wanted: Wanted, from: number, to: number): boolean {
    return wanted.strand.firstSlot(Math.max(from, wanted.from), Math.min(to, wanted.to)) < this.#held.end;
  }

  /** Copies the wanted records out of the chunk, and decompresses it only as far as they reach. */
  take(part: Part, chunk: StoredChunk): void {
    const { bytes, reach } = lazyChunkBody(chunk);
    const view = viewOf(bytes);
    const corrupt = segmentFramesCorrupt(originOf(chunk));
    const { frameBase } = chunk.header;
    const start = passFrames(view, bytes.length, part.from - frameBase, reach);
    walkFrames(view, start, bytes.length, corrupt, (header, at) => {
      reach(at + header.frameBytes + FRAME_HEADER_BYTES);
      return this.#takeFrame(part, view, at, header, frameBase, corrupt);
    });
  }

  recordTaker({ strand, from, to }: Part): RecordTaker {
    return (offset, epoch, view, content) => {
      if (offset < from || offset >= to || epoch > strand.epoch) return;
      const slot = strand.firstSlot(offset, offset + 1);
      if (slot < this.#held.end) this.#held.add(slot, strand.index, offset, epoch, view, content);
    };
  }

  /**
   * Copies the records that the memtable has. It narrows each strand's [`from`, `to`) to the offsets that must come
   * from runs, including any that a flush took from the memtable while this generator was paused.
   */
  *#takeUnflushed(strands: readonly Strand[]): Sliced<void> {
    const { tail, removals } = this.#context;
    for (const strand of strands) {
      const { streamId, to } = strand;
      strand.trimsSeen = removals.trims.now();
      strand.looksSeen = looksOf(this.#context);
      strand.to = strand.from;
      for (let from = strand.from; strand.firstSlot(from, to) < this.#held.end;) {
        const first = tail.unflushed.firstOffset(streamId) ?? Infinity;
        if (first > from) from = strand.to = Math.min(first, to);
        if (from === to) break;
        const wanted = { strand, from, to: Math.min(to, from + OFFSETS_AT_ONCE) };
        let work = WORK.memtableVisit;
        this.check();
        tail.unflushed.visit(streamId, from, wanted.to, (view, at) => {
          const header = readFrameHeader(view, at);
          work += WORK.byte * header.frameBytes;
          return this.#takeFrame(wanted, view, at, header, 0, MEMORY_CORRUPT);
        });
        from = strand.nextOffset(wanted.to);
        yield work;
      }
    }
  }

  /** Copies the wanted records out of one frame. Returns whether later frames may have wanted records. */
  #takeFrame(wanted: Wanted, view: DataView, at: number, header: FrameHeader, base: number, corrupt: Corrupt): boolean {
    const { strand, from, to } = wanted;
    const first = base + header.firstOffset;
    const end = first + header.offsetSpan;
    if (end <= from || header.recordCount === 0 || header.epoch > strand.epoch) return true;
    const held = this.#held;
    walkRecords(view, at, header, corrupt, (place) => {
      const offset = first + place.delta;
      if (offset < from || offset >= to) return offset < to;
      const slot = strand.firstSlot(offset, offset + 1);
      if (slot < held.end) held.add(slot, strand.index, offset, header.epoch, view, place);
      return true;
    });
    return strand.firstSlot(end, to) < held.end;
  }

  async #locate(strands: readonly Strand[], maxRuns: number): Promise<void> {
    this.check();
    const answers = await locate(this.#context, strands, maxRuns);
    for (const [at, strand] of strands.entries()) {
      const answer = answers[at];
      strand.from = typeof answer === 'object' ? this.#addRuns(strand, answer) : Infinity;
    }
    await this.#slicer.spend(strands.length * maxRuns);
    if (this.#chunks.size >= PARTS_MAX) await this.#chunks.read();
  }

  /**
   * Queues the wanted parts of the runs. Returns the offset for the strand's next lookup, or `Infinity` if it needs
   * none.
   */
  #addRuns(strand: Strand, { runs, firstOffset, nextOffset, epoch }: FoundRuns): number {
    const end = Math.min(strand.to, nextOffset, this.#context.tail.unflushed.voidFrom(strand.streamId, epoch));
    let from = strand.nextOffset(Math.max(strand.from, firstOffset));
    for (const run of runs) {
      const to = Math.min(run.endOffset, end);
      if (to <= from) continue;
      if (!isUnwanted(run, this.filter)) this.#chunks.add({ strand, run, from, to });
      from = strand.nextOffset(to);
    }
    return from < end && runs.length > 0 ? from : Infinity;
  }
}

/**
 * Skips the frames that end at or before `offset`, and returns the byte position of the next one. It also stops at the
 * last frame, and at a frame with an invalid length, which `walkFrames` then reports as corrupt.
 */
function passFrames(view: DataView, end: number, offset: number, reach: (end: number) => void): number {
  for (let at = 0; ;) {
    reach(at + FRAME_HEADER_BYTES);
    if (at + FRAME_HEADER_BYTES > end) return at;
    const bytes = view.getUint32(at + FRAME_FIELD.frameBytes, true);
    const next = readUint64(view, at + FRAME_FIELD.firstOffset) + view.getUint32(at + FRAME_FIELD.offsetSpan, true);
    if (!(next <= offset) || bytes < FRAME_HEADER_BYTES || at + bytes >= end) return at;
    at += bytes;
  }
}
