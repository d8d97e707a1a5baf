/**
 * The layout of a ring's shared memory: 64 KiB of shared words, then slots of equal size, and optionally one area for
 * each slot's compressed blocks. In a store with a WAL, each slot mirrors one WAL file. A block has the same bytes and
 * position in both, unless it is written compressed, and the slot's first page is for the file's header.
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

/**
 * A ring is allocated as WebAssembly memory, whose pages have 64 KiB. The shared words take the whole first page, so
 * that the slots after them stay aligned.
 */
export const CONTROL_BYTES: number = MEMORY_PAGE_BYTES;

/** The position of a slot's first block, which follows the page for the WAL file's header. */
export const FIRST_BLOCK_POSITION: number = PAGE_BYTES;

/** Returns a message that says why the geometry is invalid, or `undefined` if it is valid. */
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

/**
 * Returns the size of one area for compressed blocks. It is that of a slot, or less if the ring would otherwise exceed
 * `RING_BYTES_MAX`.
 */
export function areaBytes({ slots, slotBytes }: RingGeometry): number {
  return Math.min(slotBytes, Math.floor((RING_BYTES_MAX / slots - slotBytes) / PAGE_BYTES) * PAGE_BYTES);
}

/** Returns the total size of a ring, with or without the areas for compressed blocks. */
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
