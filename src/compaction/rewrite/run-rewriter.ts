/**
 * Writes one output run from its parents. A large chunk in which nothing changes is copied as it is stored, unless it
 * ends with tracking, which a job writes anew. Any chunk that loses records, or is large and has yet to be packed, is
 * taken apart into frames, filtered, and built again. A record's *ordinal* is its number among the stream's records
 * whose keys the job compares.
 *
 * A packed chunk that is copied keeps its Bloom filter, if it has one, which follows in a later chunk of its parent. If
 * the output is packed and the chunk's object is not marked as having filters, the chunk is unpacked to build a new
 * filter instead.
 *
 * Small chunks are decompressed, joined and compressed as one, so that bytes which repeat between them are compressed
 * too. A small packed chunk counts as large if its parent is the only one with readable offsets. Rejected designs:
 * - Reusing the LZ4 matches (back-references) of the small chunks, instead of searching anew, saves at most 4% of the
 *   CPU time of `npm run bench -- ageing`, and stores up to 2% more.
 * - Joining without searching for matches, searching at fewer positions, and copying 16 KiB chunks without joining them
 *   are all faster, but permanently store 1 to 8% more. The last also quadruples the footer's entries.
 */
import { viewOf } from '../../base/bytes.ts';
import { bloomOf } from '../../codec/bloom-filter.ts';
import { CODEC, decompressForNow } from '../../codec/compression.ts';
import type { MillraceError } from '../../errors/millrace-error.ts';
import { CHUNK_RAW_BYTES_TARGET, PACKED_RAW_BYTES_MAX, SMALL_CHUNK_BYTES } from '../../limits/limits.ts';
import { FrameFilter } from '../../record/frame-filter.ts';
import { FRAME_KIND } from '../../record/frame-format.ts';
import { type FrameHeader, walkFrames } from '../../record/frame-reader.ts';
import { walkRecords } from '../../record/record-walk.ts';
import { tombstoneDateOf, withTombstoneDate } from '../../record/tombstone-date.ts';
import { CHUNK_TYPE, type ChunkType } from '../../segment/chunk-format.ts';
import { chunkBody, restored, type StoredChunk } from '../../segment/chunk-reader.ts';
import { segmentCorrupt } from '../../segment/errors.ts';
import type { FrameChunker } from '../../segment/frame-chunker.ts';
import type { SegmentWriter } from '../../segment/writer.ts';
import { type DeadEntries, PageRewriter } from './page-rewriter.ts';
import type { KeptRecords } from './key-selection.ts';
import type { LayoutParent, LayoutRun } from './layout.ts';
import type { ParentReader } from './parent-reader.ts';
import type { RewriteCounters, RewriteJob } from './rewrite-job.ts';
import { runName } from '../common/tracking-runs.ts';

/** An output that is being written. */
export interface OpenOutput {
  readonly writer: SegmentWriter;
  readonly chunker: FrameChunker;
}

/** What key compaction decided for a stream. */
export interface Selection {
  readonly kept: KeptRecords;
  /**
   * The chunks that keep a tombstone of an earlier key compaction. The map goes from the ordinal of a chunk's first
   * record to the commit time of its object. A tombstone expires a set time after that commit, but the output will get
   * a new commit time. So the old one must be written into the tombstone's frame, as the frame's *date*. If the frame
   * already has an older date, that one stays, and the tombstone's age counts from it.
   */
  readonly datedChunks: ReadonlyMap<number, number>;
  /** Returns the ordinal of the parent's first record. */
  ordinalOf(parent: LayoutParent): number;
}

/** A frame that lies in the body of a chunk. */
interface PlacedFrame {
  readonly header: FrameHeader;
  readonly at: number;
  /** Ordinal of its first record. */
  readonly ordinal: number;
}

/**
 * What is needed to copy one chunk. `from` and `to` delimit the readable offsets of its parent, `base` is the parent's
 * first offset, and `ordinal` is that of the chunk's first record.
 */
interface ChunkShare {
  readonly from: number;
  readonly to: number;
  readonly base: number;
  readonly ordinal: number;
  /** Whether the output is to be packed, and the chunk's object is unpacked or was packed without Bloom filters. */
  readonly awaitsPacking: boolean;
  /** A chunk with fewer uncompressed bytes than this is small. */
  readonly passedBytesMin: number;
  /**
   * Whether the chunk's parent supplies all readable offsets of the output run, so that no other parent's chunks follow
   * or precede it.
   */
  readonly isAlone: boolean;
}

export class RunRewriter {
  readonly #reader: ParentReader;
  readonly #counters: RewriteCounters;
  readonly #deadEntries: DeadEntries | undefined;
  readonly #packedKeys: ReadonlySet<string> | undefined;
  readonly #filter: FrameFilter = new FrameFilter();
  /** Chunks are decompressed into this buffer, except for larger ones, which get memory of their own. */
  readonly #body: Uint8Array = new Uint8Array(CHUNK_RAW_BYTES_TARGET);

  constructor(reader: ParentReader, counters: RewriteCounters, job: Pick<RewriteJob, 'deadEntries' | 'packedKeys'>) {
    this.#reader = reader;
    this.#counters = counters;
    this.#deadEntries = job.deadEntries;
    this.#packedKeys = job.packedKeys;
  }

  /** Writes the run. `tracking` is its encoded snapshot or delta, if it has one. */
  async write(
    output: OpenOutput,
    run: LayoutRun,
    tracking: Uint8Array | undefined,
    selection: Selection | undefined,
  ): Promise<void> {
    const { writer, chunker } = output;
    writer.beginRun(run.streamId, run.firstOffset);
    if (run.snapshot && tracking !== undefined) {
      await this.#addTracking(writer, run, CHUNK_TYPE.trackingSnapshot, tracking, run.firstOffset);
    }
    chunker.begin(run.firstOffset, run.compression);
    // A run starts below the log start if it has to follow, without a gap, an older run that is kept for its tracking.
    // Those trimmed offsets get an empty chunk of their own. The footer then shows that they take no bytes, so planners
    // do not count them as dead data.
    if (run.firstOffset < run.visibleFrom && run.visibleFrom < run.nextOffset) {
      chunker.cover(run.visibleFrom);
      this.#counters.chunksWritten += await chunker.write();
    }
    const dead = this.#deadEntries;
    const isPruned = dead !== undefined && run.parents.some((parent) => dead.has(runName(parent)));
    const pages = isPruned ? new PageRewriter(chunker, run.streamId) : undefined;
    for (const parent of run.parents) {
      const copying = pages ? this.#copyPages(pages, run, parent) : this.#copyParent(output, run, parent, selection);
      if (copying !== undefined) await copying;
      this.#reader.done(parent);
    }
    if (pages !== undefined) this.#counters.chunksWritten += await pages.finish();
    chunker.cover(run.nextOffset);
    const delta = run.snapshot ? undefined : tracking;
    if (chunker.pending) {
      this.#counters.chunksWritten += await chunker.write(delta);
    } else if (delta !== undefined) {
      await this.#addTracking(writer, run, CHUNK_TYPE.trackingDelta, delta, run.nextOffset);
    }
    if (writer.hasBlooms) await writer.writeBlooms();
    writer.endRun();
  }

  #copyPages(pages: PageRewriter, run: LayoutRun, parent: LayoutParent): Promise<void> | undefined {
    if (parent.firstOffset === parent.endOffset) return undefined;
    pages.begin(this.#deadEntries?.get(runName(parent)));
    return this.#reader.forEachChunk(parent, run.streamId, async (chunk) => {
      this.#counters.chunksWritten += await pages.copy(chunk);
    });
  }

  /** Copies a parent's readable records. It returns no promise if it has finished at once. */
  #copyParent(
    output: OpenOutput,
    run: LayoutRun,
    parent: LayoutParent,
    selection: Selection | undefined,
  ): Promise<void> | undefined {
    const from = Math.max(run.visibleFrom, parent.firstOffset);
    const to = parent.endOffset;
    if (from >= to) {
      this.#counters.recordsDropped += parent.records;
      return undefined;
    }
    let ordinal = selection?.ordinalOf(parent) ?? 0;
    const awaitsPacking = run.compression === 'zstd' && this.#packedKeys?.has(parent.objectKey) !== true;
    const isAlone = from === run.visibleFrom && to === run.nextOffset;
    const passedBytesMin = (run.compression === 'small' ? SMALL_CHUNK_BYTES : CHUNK_RAW_BYTES_TARGET) / 2;
    const copy = (chunk: StoredChunk): Promise<void> | undefined => {
      const share = { from, to, base: parent.firstOffset, ordinal, awaitsPacking, passedBytesMin, isAlone };
      ordinal += chunk.header.recordCount;
      return this.#copyChunk(output, chunk, share, selection);
    };
    return this.#reader.forEachChunk(parent, run.streamId, copy);
  }

  #copyChunk(
    output: OpenOutput,
    chunk: StoredChunk,
    { from, to, base, ordinal, awaitsPacking, passedBytesMin, isAlone }: ChunkShare,
    selection: Selection | undefined,
  ): Promise<void> | undefined {
    const { type, codec, firstOffset, offsetSpan, frameBase, recordCount, rawBytes, trailerBytes } = chunk.header;
    if (type === CHUNK_TYPE.blooms) return output.writer.carryBlooms(chunk);
    if (type !== CHUNK_TYPE.records) return undefined;
    this.#counters.recordsRead += recordCount;
    const end = firstOffset + offsetSpan;
    if (end <= from || firstOffset >= to) {
      this.#counters.recordsDropped += recordCount;
      return undefined;
    }
    const isUnchanged =
      selection === undefined || (selection.kept.areKept(ordinal, recordCount) && !selection.datedChunks.has(ordinal));
    const whole = firstOffset >= from && end <= to && isUnchanged;
    const isLarge = rawBytes >= passedBytesMin;
    const isFinal =
      codec === CODEC.packed ? isLarge || isAlone : isLarge && (!awaitsPacking || rawBytes > PACKED_RAW_BYTES_MAX);
    if (whole && isFinal && trailerBytes === 0) return this.#passOn(output, chunk, base, awaitsPacking);
    if (!whole || frameBase !== 0 || rawBytes > CHUNK_RAW_BYTES_TARGET || (isLarge && awaitsPacking)) {
      const taken = this.#takeApart(output, chunk, from, to, ordinal, whole ? undefined : selection);
      return taken.then(() => output.chunker.cover(Math.min(end, to)));
    }
    if (!output.chunker.fitsStored(chunk)) return this.#beginWith(output, chunk);
    output.chunker.addStored(chunk);
    return undefined;
  }

  async #passOn(
    { writer, chunker }: OpenOutput,
    chunk: StoredChunk,
    base: number,
    awaitsPacking: boolean,
  ): Promise<void> {
    chunker.cover(chunk.header.firstOffset);
    if (chunker.pending) this.#counters.chunksWritten += await chunker.write();
    const needsBloom = awaitsPacking && chunk.header.codec === CODEC.packed;
    const bloom = needsBloom ? bloomOf(restored(chunk, decompressForNow), chunk.header) : undefined;
    await writer.addStoredChunk(chunk, base, bloom);
    chunker.skip(chunk.header.firstOffset + chunk.header.offsetSpan);
    this.#counters.chunksPassed += 1;
  }

  async #beginWith({ chunker }: OpenOutput, chunk: StoredChunk): Promise<void> {
    this.#counters.chunksWritten += await chunker.writeBefore(chunk.header);
    chunker.addStored(chunk);
  }

  async #takeApart(
    { chunker }: OpenOutput,
    chunk: StoredChunk,
    from: number,
    to: number,
    firstOrdinal: number,
    selection: Selection | undefined,
  ): Promise<void> {
    const body = chunkBody(chunk, this.#body);
    const view = viewOf(body);
    const committedAt = selection?.datedChunks.get(firstOrdinal);
    for (const frame of framesOf(chunk, view, firstOrdinal)) {
      const { header, at } = frame;
      const { frameBase } = chunk.header;
      const first = header.firstOffset + frameBase;
      if (first >= to || first + header.offsetSpan <= from) {
        this.#counters.recordsDropped += header.recordCount;
        continue;
      }
      const inside = first >= from && first + header.offsetSpan <= to;
      const keepsAll = inside && (selection === undefined || selection.kept.areKept(frame.ordinal, header.recordCount));
      const date = committedAt === undefined ? Infinity : dateOf(chunk, view, frame, committedAt);
      if (keepsAll && frameBase === 0 && date === Infinity) {
        if (!chunker.fits(header)) this.#counters.chunksWritten += await chunker.writeBefore(header);
        chunker.add(body, view, at, header);
        continue;
      }
      const left = this.#copyOf(chunk, body, view, frame, from, to, keepsAll ? undefined : selection);
      if (left === undefined) continue;
      const copy = date === Infinity ? left : withTombstoneDate(left, date);
      if (!chunker.fits(copy.header)) this.#counters.chunksWritten += await chunker.writeBefore(copy.header);
      chunker.add(copy.bytes, copy.view, 0, copy.header);
    }
  }

  /** Returns a copy of the frame with only the records that stay, or `undefined` if nothing of it stays. */
  #copyOf(
    chunk: StoredChunk,
    body: Uint8Array,
    view: DataView,
    { header, at, ordinal }: PlacedFrame,
    from: number,
    to: number,
    selection: Selection | undefined,
  ): ReturnType<FrameFilter['filter']> {
    const { frameBase } = chunk.header;
    const first = header.firstOffset + frameBase;
    const keep = ({ index, delta }: { readonly index: number; readonly delta: number }): boolean => {
      const offset = first + delta;
      return offset >= from && offset < to && (selection === undefined || selection.kept.isKept(ordinal + index));
    };
    // A `lost` frame holds no records. It stands for offsets that were unreadable when a damaged store was repaired. If
    // a trim or a truncation cuts through it, the whole frame is dropped. Its remaining offsets then have no records,
    // which is what readers saw before.
    const isCut = first < from || first + header.offsetSpan > to;
    if (header.kind === FRAME_KIND.lost && isCut) return undefined;
    const copy = this.#filter.filter(body, view, at, header, frameBase, keep, corruptIn(chunk));
    this.#counters.recordsDropped += header.recordCount - (copy?.header.recordCount ?? 0);
    return copy;
  }

  async #addTracking(
    writer: SegmentWriter,
    { compression }: LayoutRun,
    type: ChunkType,
    body: Uint8Array,
    firstOffset: number,
  ): Promise<void> {
    this.#counters.chunksWritten += 1;
    const nothing = { offsetSpan: 0, recordCount: 0, epoch: 0, firstTimestamp: 0, lastTimestamp: 0, userBytes: 0 };
    await writer.addChunk({ type, compression, firstOffset, ...nothing, body });
  }
}

/** Returns the date that a frame must carry in the output, or `Infinity` if the frame has no tombstone. */
function dateOf(chunk: StoredChunk, view: DataView, { header, at }: PlacedFrame, committedAt: number): number {
  let date = Infinity;
  walkRecords(view, at, header, corruptIn(chunk), ({ valueBytes }) => {
    // The frame's existing date is kept unless it is later than the commit, which means that the clock has been set
    // back since it was written.
    if (valueBytes < 0) date = Math.min(committedAt, tombstoneDateOf(view, at, header));
    return valueBytes >= 0;
  });
  return date;
}

/** Validates and returns those frames of a chunk that cover offsets, each with the ordinal of its first record. */
export function framesOf(chunk: StoredChunk, view: DataView, firstOrdinal: number): PlacedFrame[] {
  const { streamId, firstOffset, offsetSpan, frameBase, recordCount } = chunk.header;
  const corrupt = corruptIn(chunk);
  const frames: PlacedFrame[] = [];
  const end = firstOffset + offsetSpan;
  let next = firstOffset;
  let ordinal = firstOrdinal;
  walkFrames(view, 0, view.byteLength, corrupt, (header, at) => {
    if (header.streamId !== streamId) throw corrupt(`a frame of stream ${header.streamId}`, at);
    if (header.kind !== FRAME_KIND.records && header.kind !== FRAME_KIND.lost) return;
    const first = header.firstOffset + frameBase;
    if (first < next || first + header.offsetSpan > end) throw corrupt(`a frame from offset ${first}`, at);
    next = first + header.offsetSpan;
    frames.push({ header, at, ordinal });
    ordinal += header.recordCount;
  });
  const records = ordinal - firstOrdinal;
  if (records !== recordCount) throw corrupt(`${records} records where the header claims ${recordCount}`, 0);
  return frames;
}

export function corruptIn({ objectKey, position }: StoredChunk): (problem: string, at: number) => MillraceError {
  return (problem, at) => segmentCorrupt(objectKey, position, `${problem} at byte ${at} of the chunk's body`);
}
