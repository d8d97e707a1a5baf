/** The order of a search, and how far it has come in that order. */

/** A place in the order of a search. No record need be there, and the offset may be -1. */
export interface SearchPosition {
  /** Milliseconds since the epoch. */
  readonly timestamp: number;
  /** The name of a stream. Names compare as JavaScript strings do, by UTF-16 code units. */
  readonly stream: string;
  /** An offset of that stream. */
  readonly offset: number;
}

/** The iterator moves the position to each record that it returns, and the sweep moves it between records. */
export class Progress {
  isComplete: boolean = false;
  scannedBytes: number = 0;
  /** Whether the position is beyond the option `after`. */
  hasMoved: boolean = false;
  readonly #reverse: boolean;
  #timestamp: number;
  #stream: string;
  #offset: number;

  constructor(reverse: boolean, after: SearchPosition | undefined) {
    this.#reverse = reverse;
    this.#timestamp = after?.timestamp ?? (reverse ? Infinity : -Infinity);
    this.#stream = after?.stream ?? '';
    this.#offset = after?.offset ?? 0;
  }

  get position(): SearchPosition | undefined {
    const timestamp = this.#timestamp;
    return Number.isFinite(timestamp) ? { timestamp, stream: this.#stream, offset: this.#offset } : undefined;
  }

  /** Whether the given place lies beyond the position. */
  isBefore(timestamp: number, stream: string, offset: number): boolean {
    if (timestamp !== this.#timestamp) return timestamp < this.#timestamp === this.#reverse;
    if (stream !== this.#stream) return stream < this.#stream === this.#reverse;
    return this.#reverse ? offset < this.#offset : offset > this.#offset;
  }

  moveTo(timestamp: number, stream: string, offset: number): void {
    this.#timestamp = timestamp;
    this.#stream = stream;
    this.#offset = offset;
    this.hasMoved = true;
  }
}
