/**
 * A salvage opens a log that has corrupt blocks. A gap in a stream's offsets becomes a `lost` frame, which covers the
 * offsets and holds no record. If a stream instead continues below its end under a higher epoch, a truncation was
 * destroyed, and the salvage adds a truncation to that offset. If a stream has no frame after the corruption, nothing
 * shows what it has lost, and those offsets are assigned again.
 *
 * These substitute frames overwrite the corrupt block in the ring, and never become a valid block of its file. The
 * flush stores them in a segment like any other frame.
 */
import { BLOCK_HEADER_BYTES, writeBlockHeader } from '../ring/block-format.ts';
import { type RingGeometry, slotBase } from '../ring/geometry.ts';
import type { SealedSlot } from '../ring/producer.ts';
import { FRAME_BYTES_MIN, FRAME_KIND, type FrameKind } from '../record/frame-format.ts';
import { type FrameHeader, readFrameHeader } from '../record/frame-reader.ts';
import { finishFrame, FrameMemory } from '../record/frame-writer.ts';
import type { Corruption } from './log-walk.ts';
import type { RecoveredFrame } from './recovered-frames.ts';
import type { FoundBlock } from './scan.ts';

/** The header fields of a substitute frame. */
type Substitute = Pick<FrameHeader, 'streamId' | 'firstOffset' | 'offsetSpan' | 'epoch'> & { readonly kind: FrameKind };

/** A filler frame pads the rest of a corrupt region, and belongs to no stream. */
const FILLER: Substitute = { streamId: 0, firstOffset: 0, offsetSpan: 0, epoch: 0, kind: FRAME_KIND.lost };

/** Offsets of a stream that a salvage could not read. */
export interface LostRange {
  readonly streamId: number;
  readonly firstOffset: number;
  readonly nextOffset: number;
}

/**
 * A stream whose truncation a salvage could not read. The stream continues at `nextOffset`, but the truncation may have
 * been to a lower offset. The records just below `nextOffset` may therefore be old ones that it had removed, whose
 * replacements are lost.
 */
export interface LostTruncation {
  readonly streamId: number;
  readonly nextOffset: number;
}

export interface SalvageContext {
  readonly lane: number;
  readonly storeId: Uint8Array;
  readonly geometry: RingGeometry;
}

/** A corrupt range of the ring, which the salvage fills with substitute frames. */
interface Region {
  readonly corruption: Corruption;
  /** Where the slot begins in the ring. */
  readonly base: number;
  readonly start: number;
  readonly end: number;
  /** The ring index at which the next substitute goes. */
  position: number;
}

export class Salvage {
  readonly lost: LostRange[] = [];
  readonly lostTruncations: LostTruncation[] = [];
  readonly #memory: FrameMemory;
  readonly #context: SalvageContext;
  readonly #corruptions: readonly Corruption[];
  /** One region for each corruption that recovery has passed so far, in the order of the log. */
  readonly #regions: Region[] = [];
  /**
   * By stream id, the number of regions before the stream's latest valid frame. Frames that are missing after that
   * frame cannot have been in those regions, so their substitutes go into a later one.
   */
  readonly #passed = new Map<number, number>();

  constructor(ring: SharedArrayBuffer, context: SalvageContext, corruptions: readonly Corruption[]) {
    this.#memory = new FrameMemory(ring);
    this.#context = context;
    this.#corruptions = corruptions;
  }

  /** Recovery calls this for each valid block in order. A corruption just before the block becomes a region to fill. */
  reach(block: FoundBlock): void {
    const corruption = this.#corruptions[this.#regions.length];
    if (corruption === undefined || corruption.blockSequence >= block.blockSequence) return;
    const { geometry } = this.#context;
    const base = slotBase(geometry, corruption.slotSequence);
    const start = base + corruption.position;
    const end = base + (corruption.resumesAt ?? geometry.slotBytes);
    this.#regions.push({ corruption, base, start, end, position: start + BLOCK_HEADER_BYTES });
  }

  /** Recovery calls this for each valid frame, to note which regions lie before it. */
  pass(streamId: number): void {
    if (this.#regions.length > 0) this.#passed.set(streamId, this.#regions.length);
  }

  /**
   * Writes a `lost` frame for the offsets [`from`, `to`) of a stream, or returns `undefined` if no region after the
   * stream's latest valid frame has room. A `lost` frame is smaller than any frame with a record, so room runs out only
   * if more is missing than the corrupt regions could have held. `epoch` must be the stream's epoch at `from`. If the
   * slot generation has no other frame of the stream, the flushed run gets this epoch, and the coordinator refuses a
   * run whose epoch is lower than the stream's.
   */
  cover(streamId: number, from: number, to: number, epoch: number): RecoveredFrame | undefined {
    const offsetSpan = to - from;
    const frame = this.#place({ streamId, firstOffset: from, offsetSpan, epoch, kind: FRAME_KIND.lost });
    if (frame !== undefined) this.lost.push({ streamId, firstOffset: from, nextOffset: to });
    return frame;
  }

  /**
   * Writes a truncation of a stream to `nextOffset` under a higher epoch, or returns `undefined` if no region has room.
   */
  rewind(streamId: number, nextOffset: number, epoch: number): RecoveredFrame | undefined {
    const kind = FRAME_KIND.truncation;
    const frame = this.#place({ streamId, firstOffset: nextOffset, offsetSpan: 0, epoch, kind });
    if (frame !== undefined) this.lostTruncations.push({ streamId, nextOffset });
    return frame;
  }

  #place(substitute: Substitute): RecoveredFrame | undefined {
    const candidates = this.#regions.slice(this.#passed.get(substitute.streamId) ?? 0);
    // Leave room for the header of the filler frame, which follows the region's last substitute.
    const region = candidates.find(({ position, end }) => position + 2 * FRAME_BYTES_MIN <= end);
    if (region === undefined) return undefined;
    const at = region.position;
    region.position = this.#write(at, at + FRAME_BYTES_MIN, substitute);
    return { header: readFrameHeader(this.#memory.view, at), slotSequence: region.corruption.slotSequence, at };
  }

  /**
   * Turns each region into one well-formed block, so that the flush can walk over it. Returns where these blocks end.
   */
  finish(): SealedSlot[] {
    return this.#regions.filter(({ start, end }) => start < end).map((region) => this.#finishRegion(region));
  }

  #finishRegion({ corruption, base, start, end, position }: Region): SealedSlot {
    this.#write(position, end, FILLER);
    const { slotSequence, blockSequence, resumesWith } = corruption;
    writeBlockHeader(this.#memory.view, start, {
      lane: this.#context.lane,
      storeId: this.#context.storeId,
      slotSequence,
      blockSequence,
      position: start - base,
      payloadBytes: end - start - BLOCK_HEADER_BYTES,
    });
    return { slotSequence, endPosition: end - base, lastBlock: resumesWith - 1 };
  }

  #write(at: number, end: number, substitute: Substitute): number {
    return finishFrame(this.#memory, at, end, {
      ...substitute,
      timestamp: 0,
      recordCount: 0,
      userBytes: 0,
      flags: 0,
      extensionBytes: 0,
    });
  }
}
