/**
 * Lets a flush reuse the compression that was done for the WAL. If the WAL compresses a block, it does so in *pieces*,
 * each a group of frames, and keeps them in an area of the ring. A large piece that holds only one stream's records can
 * become a chunk of the segment without being compressed again.
 */
import { assert } from '../base/assert.ts';
import { REUSED_PIECE_BYTES_MIN } from '../limits/limits.ts';
import { FRAME_FIELD } from '../record/frame-format.ts';
import { blockBytes, payloadBytesAt } from '../ring/block-format.ts';
import { CompressedAreas } from '../ring/compressed-areas.ts';
import { type RingGeometry, slotBase } from '../ring/geometry.ts';
import type { SealedSlot } from '../ring/producer.ts';
import { type Piece, readPieces } from '../wal/compressed-block.ts';
import type { SettledFrames } from './stream-frames.ts';

/** The positions of a piece's frames in the ring, and their bytes as compressed with LZ4. */
export interface LoggedPiece {
  readonly frames: readonly number[];
  readonly stored: Uint8Array;
}

export class LoggedPieces {
  readonly #ring: SharedArrayBuffer;
  readonly #view: DataView;
  /** The pieces that have shrunk and are large enough for a chunk, by the position of their first frame in the ring. */
  readonly #pieces = new Map<number, Piece>();

  constructor(ring: SharedArrayBuffer, geometry: RingGeometry, slots: readonly SealedSlot[]) {
    this.#ring = ring;
    const view = (this.#view = new DataView(ring));
    const areas = new CompressedAreas(ring, geometry);
    for (const { slotSequence } of slots) {
      const { start, end } = areas.of(slotSequence) ?? { start: 0, end: 0 };
      for (let block = start; block < end; block += blockBytes(payloadBytesAt(view, block))) {
        this.#add(readPieces(view, block), slotBase(geometry, slotSequence));
      }
    }
  }

  /**
   * Returns the piece that consists exactly of `frames[index]` and zero or more of the stream's following frames.
   * Returns `undefined` if none of `#pieces` begins with that frame, or if the piece also holds a frame of tracking,
   * another stream's frame, or records that have since been truncated. It does so too if the piece has several frames
   * that together exceed `rawBytesMax`.
   */
  at({ frames, truncatedAt }: SettledFrames, index: number, rawBytesMax: number = Infinity): LoggedPiece | undefined {
    const first = frames[index] as number;
    const piece = this.#pieces.size === 0 ? undefined : this.#pieces.get(first);
    if (piece === undefined || (piece.rawBytes > rawBytesMax && piece.lastFrame > piece.firstFrame)) return undefined;
    const last = first + piece.lastFrame - piece.firstFrame;
    let bytes = 0;
    for (let end = index; end < frames.length && bytes < piece.rawBytes; end += 1) {
      const at = frames[end] as number;
      const frameBytes = this.#view.getUint32(at + FRAME_FIELD.frameBytes, true);
      bytes += truncatedAt?.has(at) === true ? Infinity : frameBytes;
      if (at !== last || bytes !== piece.rawBytes) continue;
      return { frames: frames.slice(index, end + 1), stored: new Uint8Array(this.#ring, piece.at, piece.storedBytes) };
    }
    return undefined;
  }

  #add(pieces: readonly Piece[] | undefined, base: number): void {
    assert(pieces !== undefined, 'an area holds whole blocks');
    for (const piece of pieces) {
      const { rawBytes, storedBytes, firstFrame } = piece;
      if (rawBytes >= REUSED_PIECE_BYTES_MIN && storedBytes < rawBytes) this.#pieces.set(base + firstFrame, piece);
    }
  }
}
