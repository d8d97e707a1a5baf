/**
 * Checks that every frame continues its stream exactly where the previous frame ended. Only a truncation may begin at a
 * lower offset. A gap means that a bug lost a record between the append and the disk, so the store stops before it
 * acknowledges anything after the gap.
 */
import { assert } from '../base/assert.ts';
import { readUint64 } from '../base/bytes.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { FRAME_FIELD, FRAME_KIND } from '../record/frame-format.ts';

export class OffsetCheck {
  /** Next offset by stream id; a stream never seen starts at 0. */
  #next: Float64Array;

  constructor(next: Float64Array) {
    this.#next = next;
  }

  /** Checks the frames in [`from`, `to`) of the ring, and advances the next offsets of their streams. */
  accept(view: DataView, from: number, to: number): void {
    let at = from;
    while (at < to) {
      const frameBytes = view.getUint32(at + FRAME_FIELD.frameBytes, true);
      assert(frameBytes > 0 && frameBytes <= to - at, 'a closed block holds whole frames');
      const streamId = view.getUint32(at + FRAME_FIELD.streamId, true);
      const firstOffset = readUint64(view, at + FRAME_FIELD.firstOffset);
      const kind = view.getUint8(at + FRAME_FIELD.kind);
      if (streamId >= this.#next.length) this.#grow(streamId);
      const expected = this.#next[streamId] as number;
      const rewinds = kind === FRAME_KIND.truncation && firstOffset <= expected;
      if (firstOffset !== expected && !rewinds) throw gap(streamId, expected, firstOffset);
      this.#next[streamId] = firstOffset + view.getUint32(at + FRAME_FIELD.offsetSpan, true);
      at += frameBytes;
    }
  }

  #grow(streamId: number): void {
    const grown = new Float64Array(Math.max(streamId + 1, this.#next.length * 2));
    grown.set(this.#next);
    this.#next = grown;
  }
}

function gap(streamId: number, expected: number, found: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_WAL_GAP',
    `stream ${streamId}: a frame starts at offset ${found}, expected ${expected}: this is a bug, please report it`,
    { details: { streamId, expected, found } },
  );
}
