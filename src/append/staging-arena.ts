/**
 * Copies of the records that wait for room in the ring, so that callers may reuse their buffers. Records are encoded as
 * in a frame, back to back in reusable chunks, and leave in the order in which they came.
 */
import { required } from '../base/assert.ts';
import { MIB } from '../limits/limits.ts';
import { recordBytes } from '../record/frame-format.ts';
import { FrameMemory, writeRecord, writeTextRecord } from '../record/frame-writer.ts';
import { type RecordValue, valueRoom } from '../record/record-input.ts';

const CHUNK_BYTES: number = MIB;

export interface StagingChunk {
  readonly memory: FrameMemory;
  /** End of its last record. */
  end: number;
  next: StagingChunk | undefined;
}

/** Where the next record of a waiting call is. */
export interface StagingCursor {
  chunk: StagingChunk;
  at: number;
}

const NO_MEMORY = new FrameMemory(new ArrayBuffer(0));

export class StagingArena {
  /** The chunk that is being filled: a cursor for the records staged next starts at its end. */
  tail: StagingChunk = { memory: NO_MEMORY, end: 0, next: undefined };
  /** Held weakly: reused under sustained backpressure, collected after it. */
  readonly #spare: WeakRef<FrameMemory>[] = [];

  stage(key: Uint8Array | null, value: RecordValue): void {
    const bytes = recordBytes(key === null ? 0 : key.length, valueRoom(value));
    if (this.tail.end + bytes > this.tail.memory.bytes.length) this.#extend(this.#allocate(bytes));
    const { tail } = this;
    tail.end =
      typeof value === 'string'
        ? writeTextRecord(tail.memory, tail.end, key, value, 0)
        : writeRecord(tail.memory, tail.end, key, value, 0);
  }

  /** Moves a cursor from the end of a chunk to its next record, and frees that chunk. */
  seek(cursor: StagingCursor): void {
    const { chunk } = cursor;
    if (cursor.at < chunk.end) return;
    cursor.chunk = required(chunk.next, 'a cursor has a staged record ahead');
    cursor.at = 0;
    this.#free(chunk);
  }

  /** No record waits any more. */
  clear(): void {
    this.#free(this.tail);
    this.tail = { memory: NO_MEMORY, end: 0, next: undefined };
  }

  #extend(memory: FrameMemory): void {
    this.tail.next = { memory, end: 0, next: undefined };
    this.tail = this.tail.next;
  }

  #allocate(bytes: number): FrameMemory {
    for (let spare = this.#spare.pop(); spare !== undefined; spare = this.#spare.pop()) {
      const memory = spare.deref();
      if (memory !== undefined && memory.bytes.length >= bytes) return memory;
    }
    return new FrameMemory(Buffer.allocUnsafeSlow(Math.max(bytes, CHUNK_BYTES)).buffer);
  }

  #free({ memory }: StagingChunk): void {
    if (memory !== NO_MEMORY) this.#spare.push(new WeakRef(memory));
  }
}
