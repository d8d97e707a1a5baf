/** How a file or a slot generation that only grows is split into pieces. */
import { checksumOf, type Piece } from '../target/point-format.ts';
import type { Random } from '../../base/random.ts';
import { MIB } from '../../limits/limits.ts';
import { randomId } from './tenure.ts';

/** The application's thread hashes a piece in one go. */
export const PIECE_BYTES: number = 4 * MIB;
const GROWTH_MIN = 12;

export function newPiece(content: Uint8Array, random: Random): Piece {
  return { id: randomId(random), bytes: content.length, checksum: checksumOf(content) };
}

export function bytesOf(pieces: readonly { readonly bytes: number }[]): number {
  return pieces.reduce((sum, { bytes }) => sum + bytes, 0);
}

/**
 * The pieces that stay in front of a new one. Many small ones are sent again as a part of it, so that a restore's
 * requests follow the bytes and not the number of points. None is sent again unless its piece grows `GROWTH_MIN` times.
 */
export function beforeNext<Sent extends Piece>(pieces: readonly Sent[]): Sent[] {
  let [kept, total, largest] = [pieces.length, 0, 0];
  for (const [back, { bytes }] of pieces.toReversed().entries()) {
    total += bytes;
    largest = Math.max(largest, bytes);
    if (total > PIECE_BYTES / 2) break;
    if (total >= GROWTH_MIN * largest) kept = pieces.length - back - 1;
  }
  return pieces.slice(0, kept);
}
