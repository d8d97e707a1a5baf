/**
 * Collects output in page-aligned buffers and hands it to a `SegmentSink` in whole pages, so that direct I/O needs no
 * further copy. A sink that `copies` gets ordinary, smaller buffers. There are two buffers, so that one can fill while
 * the other is being written.
 */
import { assert, AssertionError } from '../base/assert.ts';
import { PAGE_BYTES } from '../base/bytes.ts';
import { allocatePages } from '../base/page-memory.ts';
import { SpareMemory } from '../base/spare-memory.ts';
import { KIB, MIB } from '../limits/limits.ts';
import type { SegmentSink } from './sink.ts';

/** The default size of every write but the last. Larger writes were hardly faster on any disk measured. */
export const OUTPUT_BUFFER_BYTES: number = MIB;

/**
 * The smaller size that a flush uses while appends are few. A write to the WAL on the same disk may have to wait for
 * one write of the segment, and that wait is then shorter.
 */
export const GENTLE_WRITE_BYTES: number = 128 * KIB;

/** The size of the buffers if the sink copies the bytes into its own memory anyway. */
const COPIED_BUFFER_BYTES: number = 128 * 1024;

/**
 * Buffers of ended outputs, kept for reuse because new ones are expensive: a page-aligned buffer is allocated as a
 * WebAssembly memory, and each of those reserves gigabytes of address space.
 */
const pages = new SpareMemory(8, allocatePages);

export class PagedOutput {
  readonly #sink: SegmentSink;
  readonly #isInPages: boolean;
  readonly #bufferBytes: number;
  #current: Uint8Array;
  #other: Uint8Array;
  #filled = 0;
  #inFlight: Promise<void> | undefined;
  #failure: { readonly error: unknown } | undefined;
  #position = 0;
  #released = false;

  /** `writeBytes` must be a whole number of pages, and at most `OUTPUT_BUFFER_BYTES`. */
  constructor(sink: SegmentSink, writeBytes: number = OUTPUT_BUFFER_BYTES) {
    this.#sink = sink;
    this.#isInPages = sink.copies !== true;
    this.#bufferBytes = this.#isInPages ? writeBytes : COPIED_BUFFER_BYTES;
    this.#current = this.#buffer();
    this.#other = this.#buffer();
  }

  #buffer(): Uint8Array {
    return this.#isInPages ? pages.buffer(this.#bufferBytes, OUTPUT_BUFFER_BYTES) : new Uint8Array(this.#bufferBytes);
  }

  /** Bytes taken so far: the position of the next byte in the object. */
  get position(): number {
    return this.#position;
  }

  /** Bytes that `put` takes without waiting for a write. */
  get room(): number {
    return this.#bufferBytes - this.#filled + (this.#inFlight === undefined ? this.#bufferBytes : 0);
  }

  /** Copies `bytes` into the output. They must not exceed `room`. */
  put(bytes: Uint8Array): void {
    assert(!this.#released && bytes.length <= this.room, 'output is put only where there is room');
    let from = 0;
    while (from < bytes.length) {
      if (this.#filled === this.#bufferBytes) this.#startWrite();
      const count = Math.min(bytes.length - from, this.#bufferBytes - this.#filled);
      this.#current.set(count === bytes.length ? bytes : bytes.subarray(from, from + count), this.#filled);
      this.#filled += count;
      from += count;
    }
    this.#position += bytes.length;
  }

  /**
   * Copies any number of bytes, and waits for writes when the buffers are full. `bytes` must not change until it
   * resolves.
   */
  async putAll(bytes: Uint8Array): Promise<void> {
    for (let from = 0; from < bytes.length;) {
      this.#throwFailure();
      if (this.room === 0) await this.settle();
      const count = Math.min(bytes.length - from, this.room);
      this.put(bytes.subarray(from, from + count));
      from += count;
    }
  }

  /**
   * Waits for the write in flight, after which there is room for at least one buffer. Throws the error of a failed
   * write.
   */
  async settle(): Promise<void> {
    await this.#inFlight;
    this.#throwFailure();
    if (this.#filled === this.#bufferBytes) this.#startWrite();
  }

  /** Writes the remaining bytes. The caller must have padded the output to a whole number of pages. */
  async finish(): Promise<void> {
    assert(this.#position % PAGE_BYTES === 0, 'an object ends at a page boundary');
    await this.settle();
    if (this.#filled > 0) this.#startWrite();
    await this.#inFlight;
    this.#throwFailure();
    this.#release();
  }

  /**
   * Ends the output without writing more. It first waits for the write in flight, because other outputs reuse the
   * buffers.
   */
  async abandon(): Promise<void> {
    this.#failure ??= { error: new AssertionError('the output was abandoned') };
    await this.#inFlight;
    this.#release();
  }

  #release(): void {
    if (this.#released) return;
    this.#released = true;
    if (!this.#isInPages) return;
    pages.recycle(this.#current);
    pages.recycle(this.#other);
  }

  #startWrite(): void {
    assert(this.#inFlight === undefined && !this.#released, 'one write at a time');
    const full = this.#current;
    const bytes = full.subarray(0, this.#filled);
    this.#current = this.#other;
    this.#other = full;
    this.#filled = 0;
    // After a failure, nothing more goes to the sink. The next `settle`, `putAll` or `finish` throws the error.
    if (this.#failure !== undefined) return;
    // Store the error instead of rejecting, because no caller may be awaiting this promise yet.
    this.#inFlight = this.#sink.write(bytes).then(
      () => {
        this.#inFlight = undefined;
      },
      (error: unknown) => {
        this.#inFlight = undefined;
        this.#failure ??= { error };
      },
    );
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}
