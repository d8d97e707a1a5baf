/** How a file or a filling that only grows is cut into pieces. */
import { checksumOf, type Piece } from '../../backup/point-format.ts';
import type { Random } from '../../base/random.ts';
import { MIB } from '../../limits/limits.ts';
import { randomId } from './tenure.ts';

/** The application's thread hashes a piece in one go. */
export const PIECE_BYTES: number = 4 * MIB;
const JOINED_PIECES = 16;

export function newPiece(content: Uint8Array, level: number, random: Random): Piece {
  return { id: randomId(random), bytes: content.length, checksum: checksumOf(content), level };
}

export function bytesOf(pieces: readonly { readonly bytes: number }[]): number {
  return pieces.reduce((sum, { bytes }) => sum + bytes, 0);
}

/**
 * The pieces that stay in front of a new one, and its level. Small ones are sent again as a part of it, as a counter
 * carries, so that a restore's requests follow the bytes and not the number of points.
 */
export function beforeNext<Sent extends Piece>(pieces: readonly Sent[]): { kept: Sent[]; level: number } {
  const kept = [...pieces];
  for (let level = 0; ; level += 1) {
    const tail = kept.slice(1 - JOINED_PIECES).filter((piece) => piece.level === level);
    if (tail.length < JOINED_PIECES - 1 || bytesOf(tail) > PIECE_BYTES / 2) return { kept, level };
    kept.length -= tail.length;
  }
}
