/** Groups the frames of slot generations by stream, in stream order and, within a stream, in log order. */
import { atOnce, type Sliced } from '../base/slices.ts';
import { payloadBytesAt, BLOCK_HEADER_BYTES, blockBytes } from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION, type RingGeometry, slotBase } from '../ring/geometry.ts';
import type { SealedSlot } from '../ring/producer.ts';
import { FRAME_FIELD } from '../record/frame-format.ts';

/** The frames of one stream: indexes into the ring. */
export interface StreamFrames {
  readonly streamId: number;
  readonly positions: readonly number[];
}

/** Filler frames belong to no stream. */
const NO_STREAM = 0;
/** The first entry stays unused. */
const NO_LINK = 0;
const FIRST_LINKS = 256;
const STEP_FRAMES = 1024;
const STEP_WORK = 256;

/**
 * Walks every block of the slot generations, oldest first. Their bytes were checked when they were produced or
 * recovered. `others` are streams that get a group even without a frame. Each group is made in its turn, because lists
 * for all streams at once would triple the heap of a flush.
 */
export function* groupFrames(
  view: DataView,
  geometry: RingGeometry,
  slots: readonly SealedSlot[],
  others: Iterable<number> = [],
): Generator<StreamFrames> {
  /** For each frame its position, and where the entry of its stream's previous frame begins. */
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
