/**
 * The shape of a ring: K slots of equal size behind one page of shared words, all in one block of shared memory. Slot i
 * is the image of WAL file i: the same bytes at the same positions, its first page (the file's header) included, except
 * where blocks are written compressed. K areas for those may follow the slots.
 */
import { assert } from '../base/assert.ts';
import { PAGE_BYTES } from '../base/bytes.ts';
import { allocateSharedPages, MEMORY_PAGE_BYTES } from '../base/page-memory.ts';
import { RING_BYTES_MAX, SLOT_BYTES_MAX, SLOT_BYTES_MIN, SLOTS_MAX, SLOTS_MIN } from '../limits/limits.ts';

export interface RingGeometry {
  readonly slots: number;
  /** A multiple of 64 KiB. */
  readonly slotBytes: number;
}

/** The shared words take the first memory page; slots stay aligned behind it. */
export const CONTROL_BYTES: number = MEMORY_PAGE_BYTES;

/** Position of the first block in a slot: behind the page that holds the file's header. */
export const FIRST_BLOCK_POSITION: number = PAGE_BYTES;

/** What keeps a geometry from being used; `undefined` when nothing does. */
export function geometryProblem({ slots, slotBytes }: RingGeometry): string | undefined {
  if (!Number.isInteger(slots) || slots < SLOTS_MIN || slots > SLOTS_MAX)
    return `slots must be from ${SLOTS_MIN} to ${SLOTS_MAX}`;
  if (!(slotBytes >= SLOT_BYTES_MIN && slotBytes <= SLOT_BYTES_MAX))
    return `slotBytes must be from ${SLOT_BYTES_MIN} to ${SLOT_BYTES_MAX}`;
  if (slotBytes % MEMORY_PAGE_BYTES !== 0) return 'slotBytes must be a multiple of 64 KiB';
  if (slots * slotBytes > RING_BYTES_MAX) return `the ring must not exceed ${RING_BYTES_MAX} bytes`;
  return undefined;
}

export function checkGeometry(geometry: RingGeometry): void {
  const problem = geometryProblem(geometry);
  assert(problem === undefined, problem ?? '');
}

/** Of one area for compressed blocks: as large as a slot, as far as the largest ring leaves room. */
export function areaBytes({ slots, slotBytes }: RingGeometry): number {
  return Math.min(slotBytes, Math.floor((RING_BYTES_MAX / slots - slotBytes) / PAGE_BYTES) * PAGE_BYTES);
}

/** All memory of a ring, with or without areas. */
export function ringBytes(geometry: RingGeometry, hasAreas: boolean): number {
  return CONTROL_BYTES + geometry.slots * (geometry.slotBytes + (hasAreas ? areaBytes(geometry) : 0));
}

/** Allocates a ring, page aligned so that its blocks can be written with direct I/O. */
export function allocateRing(geometry: RingGeometry, hasAreas = false): SharedArrayBuffer {
  checkGeometry(geometry);
  return allocateSharedPages(ringBytes(geometry, hasAreas));
}

/** Which slot holds a slot generation. */
export function slotIndexOf(geometry: RingGeometry, slotSequence: number): number {
  return slotSequence % geometry.slots;
}

/** Where a slot generation begins in the ring's memory. */
export function slotBase(geometry: RingGeometry, slotSequence: number): number {
  return CONTROL_BYTES + slotIndexOf(geometry, slotSequence) * geometry.slotBytes;
}

/** The largest payload that one block can carry. */
export function blockPayloadMax(geometry: RingGeometry, blockHeaderBytes: number): number {
  return geometry.slotBytes - FIRST_BLOCK_POSITION - blockHeaderBytes;
}

export function sameGeometry(left: RingGeometry, right: RingGeometry): boolean {
  return left.slots === right.slots && left.slotBytes === right.slotBytes;
}
