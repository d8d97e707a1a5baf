/** How the WAL worker and the compressor find a lane's closed blocks in its ring. */
import { FIRST_BLOCK_POSITION, type RingGeometry, slotIndexOf } from '../ring/geometry.ts';
import type { BlockPlace } from '../ring/handover-words.ts';
import { type LaneWords, NOT_ENDED } from '../ring/lane-words.ts';

/**
 * Returns the place of a closed block. `next` is where the previous block ended. If its slot generation also ended
 * there, the block lies at the start of the next slot generation instead.
 */
export function followSlot(words: LaneWords, geometry: RingGeometry, next: BlockPlace): BlockPlace {
  const { block, slotSequence, position } = next;
  const end = words.slotEnd(slotIndexOf(geometry, slotSequence), slotSequence);
  if (end === NOT_ENDED || position < end) return next;
  return { block, slotSequence: slotSequence + 1, position: FIRST_BLOCK_POSITION };
}
