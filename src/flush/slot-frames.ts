/** Groups the frames of fillings by stream, in stream order and, within a stream, in log order. */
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

/** Walks every block of the fillings, oldest first. Their bytes were checked when they were produced or recovered. */
export function groupFrames(view: DataView, geometry: RingGeometry, slots: readonly SealedSlot[]): StreamFrames[] {
  const groups = new Map<number, number[]>();
  for (const slot of slots) {
    atOnce(
      visitFrames(view, geometry, slot, (streamId, at) => {
        const positions = groups.get(streamId);
        if (positions === undefined) groups.set(streamId, [at]);
        else positions.push(at);
      }),
    );
  }
  return [...groups]
    .map(([streamId, positions]) => ({ streamId, positions }))
    .sort((left, right) => left.streamId - right.streamId);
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
      if (++frames % 1024 === 0) yield 256;
    }
    block += blockBytes(payloadBytes);
  }
}
