/**
 * Streams one input object from front to back with a single request, whatever its size. Only skipping a large gap takes
 * another. Only the pieces that the job is working on are in memory, and later bytes wait in the connection until they
 * are needed. In this file, a stream is such a flow of bytes, not a stream of records.
 */
import { assert, required } from '../../base/assert.ts';
import type { SpareMemory } from '../../base/spare-memory.ts';
import { MIB } from '../../limits/limits.ts';
import type { StreamRead } from '../../object/object-store.ts';
import type { SegmentSource } from '../../segment/source.ts';
import { segmentCorrupt } from '../../segment/errors.ts';
import { STREAM_READ_BYTES } from './job-memory.ts';

/**
 * A gap of up to this many unneeded bytes is read and discarded. For a larger gap, a new request costs less than the
 * time to read it.
 */
const SKIP_BYTES_MAX: number = 8 * MIB;

export interface InputStreamOptions {
  readonly key: string;
  readonly size: number;
  /** One past the last byte that is needed. */
  readonly end: number;
  readonly stream: StreamRead;
  /** The pool of buffers for pieces, which all inputs of a job share. */
  readonly spare: SpareMemory;
}

export class InputStream implements SegmentSource {
  readonly size: number;
  readonly #options: InputStreamOptions;
  /** Two buffers: one for the piece that the caller is using, and one for the next. */
  readonly #memory: Uint8Array[];
  #pieces: AsyncGenerator<Uint8Array, void, void> | undefined;
  /** The first piece, if `begin` has requested it before it was needed. */
  #first: Promise<IteratorResult<Uint8Array, void>> | undefined;
  /** The bytes that have arrived but were not asked for yet, and their position in the object. */
  #rest: Uint8Array = new Uint8Array(0);
  #at = 0;
  #busy = false;

  constructor(options: InputStreamOptions) {
    this.#options = options;
    const { spare } = options;
    this.#memory = [0, 1].map(() => spare.buffer(STREAM_READ_BYTES));
    this.size = options.size;
  }

  /** Sends the request without waiting for it, so that many inputs can start at the same time. */
  begin(position: number): void {
    this.#open(position);
    this.#first = this.#pieces?.next();
    // The next `read` reports this error.
    this.#first?.catch(() => undefined);
  }

  async read(position: number, length: number): Promise<Uint8Array> {
    assert(!this.#busy && length <= STREAM_READ_BYTES, 'pieces of a stream come one after the other');
    this.#busy = true;
    try {
      await this.#moveTo(position);
      const bytes = required(this.#memory[0], 'there are two').subarray(0, length);
      this.#memory.reverse();
      await this.#fill(bytes);
      if (this.#at === this.#options.end) this.#finish();
      return bytes;
    } finally {
      this.#busy = false;
    }
  }

  /** Ends the request, even if it is unfinished. The bytes that `read` has returned become invalid. */
  close(): void {
    this.#end();
    for (const piece of this.#memory.splice(0)) this.#options.spare.recycle(piece);
  }

  #end(): void {
    const pieces = this.#pieces;
    this.#pieces = undefined;
    this.#first = undefined;
    void pieces?.return().catch(() => undefined);
  }

  #open(position: number): void {
    this.#end();
    const { key, end, stream } = this.#options;
    this.#pieces = stream(key, position, end - position);
    this.#rest = this.#rest.subarray(0, 0);
    this.#at = position;
  }

  /** Reads the end of the response, so that the connection can be reused. */
  #finish(): void {
    void this.#pieces?.next().catch(() => undefined);
    this.#pieces = undefined;
  }

  async #moveTo(position: number): Promise<void> {
    const gap = position - this.#at;
    if (this.#pieces === undefined || gap > SKIP_BYTES_MAX) this.#open(position);
    assert(this.#at <= position, 'a stream is read forward');
    while (this.#at < position) {
      if (this.#rest.length === 0) await this.#advance();
      this.#take(Math.min(this.#rest.length, position - this.#at));
    }
  }

  async #fill(target: Uint8Array): Promise<void> {
    for (let filled = 0; filled < target.length;) {
      if (this.#rest.length === 0) await this.#advance();
      const count = Math.min(this.#rest.length, target.length - filled);
      target.set(this.#rest.subarray(0, count), filled);
      this.#take(count);
      filled += count;
    }
  }

  #take(count: number): void {
    this.#rest = this.#rest.subarray(count);
    this.#at += count;
  }

  async #advance(): Promise<void> {
    const step = await (this.#first ?? this.#pieces?.next());
    this.#first = undefined;
    if (step?.done !== false) throw segmentCorrupt(this.#options.key, this.#at, 'the object store ended a range early');
    this.#rest = step.value;
  }
}
