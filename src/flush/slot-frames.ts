/**
 * Groups the frames of slot generations by stream. Groups are ordered by stream id, and each group's frames are in the
 * order in which they were appended.
 */
import { atOnce, type Sliced } from '../base/slices.ts';
import { payloadBytesAt, BLOCK_HEADER_BYTES, blockBytes } from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION, type RingGeometry, slotBase } from '../ring/geometry.ts';
import type { SealedSlot } from '../ring/producer.ts';
import { FRAME_FIELD } from '../record/frame-format.ts';

/** The frames of one stream, as byte positions in the ring. */
export interface StreamFrames {
  readonly streamId: number;
  readonly positions: readonly number[];
}

/** The stream id of a filler frame, which pads a block that was salvaged from a corrupt WAL, and has no stream. */
const NO_STREAM = 0;
/** Ends a stream's chain in `links`. The entry at index 0 is left unused, so that 0 can have this meaning. */
const NO_LINK = 0;
const FIRST_LINKS = 256;
const STEP_FRAMES = 1024;
const STEP_WORK = 256;

/**
 * Walks every block of the slot generations, oldest first. It does not validate the bytes, which were checked when they
 * were appended or recovered. The streams in `others` get a group even if they have no frame. Each group is built only
 * when the caller asks for it, because lists for all streams at once would triple the heap that a flush needs.
 */
export function* groupFrames(
  view: DataView,
  geometry: RingGeometry,
  slots: readonly SealedSlot[],
  others: Iterable<number> = [],
): Generator<StreamFrames> {
  /** Two numbers for each frame: its position in the ring, and the index here of its stream's previous frame. */
  let links = new Uint32Array(FIRST_LINKS);
  let end = 2;
  const lasts = new Map(Array.from(others, (streamId) => [streamId, NO_LINK]));
  const link = (streamId: number, at: number): void => {
    if (end === links.length) {
      const full = links;
      (links = new Uint32Array(2 * end)).set(full);
    }
    links[end] = at;
    links[end + 1] = lasts.get(streamId) ?? NO_LINK;
    lasts.set(streamId, end);
    end += 2;
  };
  for (const slot of slots) atOnce(visitFrames(view, geometry, slot, link));
  for (const id of Uint32Array.from(lasts.keys()).sort()) {
    const positions: number[] = [];
    for (let at = lasts.get(id) as number; at !== NO_LINK; at = links[at + 1] as number) {
      positions.push(links[at] as number);
    }
    yield { streamId: id, positions: positions.reverse() };
  }
}

export function* visitFrames(
  view: DataView,
  geometry: RingGeometry,
  slot: SealedSlot,
  visit: (streamId: number, at: number) => void,
): Sliced<void> {
  let frames = 0;
  const base = slotBase(geometry, slot.slotSequence);
  const end = base + slot.endPosition;
  let block = base + FIRST_BLOCK_POSITION;
  while (block < end) {
    const payloadBytes = payloadBytesAt(view, block);
    const blockEnd = block + BLOCK_HEADER_BYTES + payloadBytes;
    let at = block + BLOCK_HEADER_BYTES;
    while (at < blockEnd) {
      const streamId = view.getUint32(at + FRAME_FIELD.streamId, true);
      if (streamId !== NO_STREAM) visit(streamId, at);
      at += view.getUint32(at + FRAME_FIELD.frameBytes, true);
      if (++frames % STEP_FRAMES === 0) yield STEP_WORK;
    }
    block += blockBytes(payloadBytes);
  }
}
