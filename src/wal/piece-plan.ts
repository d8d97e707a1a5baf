/** Splits the frames of a block into pieces, each of which is then compressed by itself. */
import { CHUNK_RAW_BYTES_TARGET, REUSED_PIECE_BYTES_MIN, SMALL_CHUNK_BYTES } from '../limits/limits.ts';
import { FRAME_FIELD } from '../record/frame-format.ts';

/** The ring indexes of some frames, and their total size. */
interface Frames {
  readonly positions: number[];
  bytes: number;
}

export interface PlannedPiece extends Frames {
  /** Whether the piece is reserved for one stream. */
  readonly isPure: boolean;
}

/**
 * Plans the pieces for the frames in [`from`, `to`) of the ring. Frames are grouped by stream, and keep their order
 * within it. A stream with enough bytes gets pieces of its own, which the flush can reuse as chunks. The other streams
 * share pieces.
 */
export function planPieces(view: DataView, from: number, to: number): PlannedPiece[] {
  const pure: PlannedPiece[] = [];
  const mixed: PlannedPiece[] = [];
  for (const { positions, bytes } of byStream(view, from, to)) {
    const isPure = bytes >= REUSED_PIECE_BYTES_MIN;
    const pieces = isPure ? pure : mixed;
    let piece = isPure ? undefined : mixed.at(-1);
    let largeEnd = -1;
    for (const at of positions) {
      const frameBytes = view.getUint32(at + FRAME_FIELD.frameBytes, true);
      // Start a new piece between two adjacent frames of at least `SMALL_CHUNK_BYTES`. A stream with the setting
      // `compression: 'lz4'` ends its frames at that size, so that each can become a small chunk, which is quick to
      // read. Other streams seldom write such frames, and lose only a little compression.
      const isDivided = at === largeEnd && frameBytes >= SMALL_CHUNK_BYTES;
      if (frameBytes >= SMALL_CHUNK_BYTES) largeEnd = at + frameBytes;
      if (piece === undefined || isDivided || piece.bytes + frameBytes > CHUNK_RAW_BYTES_TARGET) {
        piece = { positions: [], bytes: 0, isPure };
        pieces.push(piece);
      }
      piece.positions.push(at);
      piece.bytes += frameBytes;
    }
  }
  return [...pure, ...mixed];
}

/**
 * Returns the uncompressed size of the large pieces of one stream. It estimates how much the flush can store as chunks
 * without compressing it again.
 */
export function reusedBytesOf(pieces: readonly PlannedPiece[]): number {
  return pieces.reduce((sum, { isPure, bytes }) => (isPure && bytes >= REUSED_PIECE_BYTES_MIN ? sum + bytes : sum), 0);
}

function byStream(view: DataView, from: number, to: number): Iterable<Frames> {
  const streams = new Map<number, Frames>();
  for (let at = from; at < to;) {
    const streamId = view.getUint32(at + FRAME_FIELD.streamId, true);
    const bytes = view.getUint32(at + FRAME_FIELD.frameBytes, true);
    const frames = streams.get(streamId);
    if (frames === undefined) streams.set(streamId, { positions: [at], bytes });
    else {
      frames.positions.push(at);
      frames.bytes += bytes;
    }
    at += bytes;
  }
  return streams.values();
}
