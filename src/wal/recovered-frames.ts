/**
 * The list of frames that recovery found. A ring can hold millions, so the list keeps only their places, in a typed
 * array outside the JavaScript heap.
 */
import { type FrameHeader, isFeedPage, readFrameHeader } from '../record/frame-reader.ts';
import { numberAt } from '../record/run-columns.ts';

/** A frame of the log that is in no segment yet. */
export interface RecoveredFrame {
  readonly header: FrameHeader;
  readonly slotSequence: number;
  /** Index of the frame in the ring. */
  readonly at: number;
}

/**
 * Iteration reads the frames' headers from the ring, so the list is valid only until their slots are freed for reuse.
 */
export class RecoveredFrames implements Iterable<RecoveredFrame> {
  length: number = 0;
  /** The number of records in the frames, without the internal records in which feeds store their indexes. */
  records: number = 0;
  readonly #view: DataView;
  /** Two numbers for each frame: its slot sequence, and its index in the ring. */
  #places: Float64Array = new Float64Array(8);

  constructor(ring: SharedArrayBuffer) {
    this.#view = new DataView(ring);
  }

  push({ header, slotSequence, at }: RecoveredFrame): void {
    if (2 * this.length === this.#places.length) {
      const grown = new Float64Array(2 * this.#places.length);
      grown.set(this.#places);
      this.#places = grown;
    }
    this.#places[2 * this.length] = slotSequence;
    this.#places[2 * this.length + 1] = at;
    this.length += 1;
    if (!isFeedPage(header)) this.records += header.recordCount;
  }

  *[Symbol.iterator](): Generator<RecoveredFrame> {
    for (let index = 0; index < this.length; index += 1) {
      const at = numberAt(this.#places, 2 * index + 1);
      yield { header: readFrameHeader(this.#view, at), slotSequence: numberAt(this.#places, 2 * index), at };
    }
  }
}
