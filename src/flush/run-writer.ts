/**
 * Writes one stream's frames as a run. A tracking snapshot, if there is one, comes first, and then the records. Without
 * a snapshot, a store with a WAL attaches the tracking delta to the last chunk of records, or gives it a chunk of its
 * own if the run has no frames.
 */
import { truncatedFrame } from '../record/frame-truncation.ts';
import { FRAME_FIELD } from '../record/frame-format.ts';
import { readFrameHeader } from '../record/frame-reader.ts';
import type { SegmentRun } from '../record/run.ts';
import type { ChunkForm } from '../record/chunk-form.ts';
import { encodeTracking } from '../record/tracking-format.ts';
import { viewOf } from '../base/bytes.ts';
import { CHUNK_OFFSETS_MAX, CHUNK_RAW_BYTES_TARGET, SMALL_CHUNK_BYTES } from '../limits/limits.ts';
import { CHUNK_TYPE, type ChunkType } from '../segment/chunk-format.ts';
import { FrameChunker } from '../segment/frame-chunker.ts';
import type { SegmentWriter } from '../segment/writer.ts';
import type { LoggedPieces } from './logged-pieces.ts';
import type { SettledFrames } from './stream-frames.ts';

const NO_TRACKING = new Uint8Array(0);

export class RunWriter {
  readonly #writer: SegmentWriter;
  readonly #chunker: FrameChunker;
  readonly #ring: Uint8Array;
  readonly #view: DataView;
  readonly #relative: boolean;
  readonly #logged: LoggedPieces;
  readonly #pause: (() => void) | undefined;

  /** `relative` says that the coordinator assigns the offsets, so every run counts from 0. */
  constructor(
    writer: SegmentWriter,
    ring: Uint8Array,
    view: DataView,
    relative: boolean,
    logged: LoggedPieces,
    pause?: () => void,
  ) {
    this.#pause = pause;
    this.#logged = logged;
    this.#relative = relative;
    this.#writer = writer;
    this.#chunker = new FrameChunker(writer);
    this.#ring = ring;
    this.#view = view;
  }

  /**
   * The fast path for a run whose records fit into one chunk, and which has no truncation and needs no tracking delta.
   * Nearly all runs of a slot with many streams are like that. It writes the run without creating a promise. For any
   * other run, or if the segment's writer cannot take the bytes without waiting, it does nothing and returns
   * `undefined`.
   */
  writeNow(streamId: number, settled: SettledFrames, compression: ChunkForm): SegmentRun | undefined {
    const { frames, tracking, nextOffset, epoch } = settled;
    if (frames.length === 0 || settled.truncatedAt !== undefined) return undefined;
    if (tracking.length > 0 && !this.#relative) return undefined;
    const view = this.#view;
    const bytesMax = compression === 'small' ? SMALL_CHUNK_BYTES : CHUNK_RAW_BYTES_TARGET;
    let bytes = 0;
    for (let index = 0; index < frames.length && bytes <= bytesMax; index += 1) {
      bytes += view.getUint32((frames[index] as number) + FRAME_FIELD.frameBytes, true);
    }
    const oneChunk = bytes <= bytesMax && nextOffset - settled.firstOffset <= CHUNK_OFFSETS_MAX;
    if (!oneChunk || !this.#writer.takesNow(bytes)) return undefined;
    const firstOffset = this.#relative ? 0 : settled.firstOffset;
    this.#writer.beginRun(streamId, firstOffset, { relative: this.#relative });
    this.#chunker.begin(firstOffset, compression, firstOffset - settled.firstOffset);
    for (const at of frames) this.#chunker.add(this.#ring, view, at, readFrameHeader(view, at));
    this.#chunker.writeNow(NO_TRACKING, epoch);
    return this.#writer.endRun();
  }

  /**
   * Writes the run and returns it, or returns `undefined` if there is nothing to write. With `isTrimmed`, the run
   * covers the offsets of its frames but stores none of their records.
   */
  async write(
    streamId: number,
    settled: SettledFrames,
    compression: ChunkForm,
    snapshot: Uint8Array | undefined,
    isTrimmed = false,
  ): Promise<SegmentRun | undefined> {
    const { frames, nextOffset, epoch } = settled;
    // No delta is written with a snapshot, which already includes the changes. A diskless store needs none either,
    // because its coordinator keeps the tracking.
    const isTold = snapshot !== undefined || this.#relative;
    const delta = isTold ? NO_TRACKING : encodeTracking(settled.tracking);
    if (frames.length === 0 && delta.length === 0 && snapshot === undefined) return undefined;
    const localOffset = settled.firstOffset;
    const firstOffset = this.#relative ? 0 : localOffset;
    this.#writer.beginRun(streamId, firstOffset, { relative: this.#relative });
    const start = { firstOffset, epoch, compression };
    if (snapshot !== undefined) await this.#addTracking(CHUNK_TYPE.trackingSnapshot, snapshot, start);
    if (frames.length === 0) {
      if (snapshot === undefined) await this.#addTracking(CHUNK_TYPE.trackingDelta, delta, start);
    } else {
      this.#chunker.begin(firstOffset, compression, firstOffset - localOffset);
      if (isTrimmed) this.#chunker.cover(nextOffset);
      else await this.#addFrames(settled, compression);
      // The epoch is passed because a truncation with no later append raises it above the epoch of every frame.
      await this.#chunker.write(delta, epoch);
    }
    return this.#writer.endRun();
  }

  async #addFrames(settled: SettledFrames, compression: ChunkForm): Promise<void> {
    const { frames } = settled;
    let index = this.#fillChunk(settled, 0, compression);
    while (index < frames.length) {
      await this.#chunker.writeBefore(readFrameHeader(this.#view, frames[index] as number));
      this.#pause?.();
      index = this.#fillChunk(settled, index, compression);
    }
  }

  /** Adds frames from `index` on to the open chunk. Returns the index of the first frame that needs a new chunk. */
  #fillChunk(settled: SettledFrames, index: number, compression: ChunkForm): number {
    const { frames, truncatedAt } = settled;
    const pieceBytesMax = compression === 'small' ? 2 * SMALL_CHUNK_BYTES : Infinity;
    while (index < frames.length) {
      const at = frames[index] as number;
      const piece = compression === 'none' ? undefined : this.#logged.at(settled, index, pieceBytesMax);
      if (piece === undefined ? !this.#addFrame(at, truncatedAt?.get(at)) : this.#chunker.pending) break;
      if (piece !== undefined) this.#chunker.addCompressed(this.#view, piece.frames, piece.stored);
      index += piece?.frames.length ?? 1;
    }
    return index;
  }

  /** Adds the frame to the open chunk if it fits, and returns whether it did. */
  #addFrame(at: number, truncatedAt: number | undefined): boolean {
    const whole = truncatedAt === undefined;
    const source = whole ? this.#ring : truncatedFrame(this.#ring, at, truncatedAt);
    const view = whole ? this.#view : viewOf(source);
    const start = whole ? at : 0;
    const header = readFrameHeader(view, start);
    if (!this.#chunker.fits(header)) return false;
    this.#chunker.add(source, view, start, header);
    return true;
  }

  #addTracking(
    type: ChunkType,
    body: Uint8Array,
    start: { readonly firstOffset: number; readonly epoch: number; readonly compression: ChunkForm },
  ): Promise<void> {
    return this.#writer.addChunk({
      type,
      ...start,
      offsetSpan: 0,
      recordCount: 0,
      firstTimestamp: 0,
      lastTimestamp: 0,
      userBytes: 0,
      body,
    });
  }
}
