/** The frames that recovery found. A ring holds millions, so only their places are kept, outside the heap. */
import { type FrameHeader, isFeedPage, readFrameHeader } from '../record/frame-reader.ts';
import { numberAt } from '../record/run-columns.ts';

/** A frame of the log that is in no segment yet. */
export interface RecoveredFrame {
  readonly header: FrameHeader;
  readonly slotSequence: number;
  /** Index of the frame in the ring. */
  readonly at: number;
}

/** Reads the headers from the ring, so it is valid only until the slot generations are released. */
export class RecoveredFrames implements Iterable<RecoveredFrame> {
  length: number = 0;
  /** User records in them. */
  records: number = 0;
  readonly #view: DataView;
  /** Pairs of slot sequence and index in the ring. */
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
