/**
 * Copies of the records that wait for room in the ring, so that callers may reuse their buffers. Records are encoded as
 * in a frame, back to back in reusable chunks, and leave in the order in which they came.
 */
import { required } from '../base/assert.ts';
import { MIB } from '../limits/limits.ts';
import { recordBytes } from '../record/frame-format.ts';
import { FrameMemory, writeRecord, writeTextRecord } from '../record/frame-writer.ts';
import { type KeyField, keyRoom } from '../record/header-format.ts';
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
  /** Of all chunks so far, collected ones included. */
  allocatedBytes: number = 0;
  /** Of all records so far. */
  stagedBytes: number = 0;
  /** Held weakly: reused under sustained backpressure, collected after it. */
  readonly #spare: WeakRef<FrameMemory>[] = [];
  readonly #chunkBytes: number;

  /** `expectedBytes`: of all records, where the arena is for one call. Beyond them, chunks grow by doubling. */
  constructor(expectedBytes: number = Infinity) {
    this.#chunkBytes = Math.min(expectedBytes, CHUNK_BYTES);
  }

  /** Returns the record's user bytes. */
  stage(key: KeyField, value: RecordValue): number {
    const keyLength = key === null ? 0 : key.length;
    const tail = this.#reserve(recordBytes(keyRoom(key), valueRoom(value)));
    const at = tail.end;
    tail.end =
      typeof value === 'string'
        ? writeTextRecord(tail.memory, at, key, value, 0)
        : writeRecord(tail.memory, at, key, value, 0);
    this.stagedBytes += tail.end - at;
    return keyLength + (value === null ? 0 : (tail.memory.words[at >>> 2] as number));
  }

  /** Moves the records of another arena here, from its cursor on. */
  take(source: StagingArena, cursor: StagingCursor): void {
    while (cursor.at < cursor.chunk.end || cursor.chunk.next !== undefined) {
      source.seek(cursor);
      const { chunk, at } = cursor;
      const tail = this.#reserve(chunk.end - at);
      tail.end += chunk.memory.bytes.copy(tail.memory.bytes, tail.end, at, chunk.end);
      cursor.at = chunk.end;
    }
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

  /** The tail, with room for `bytes`. */
  #reserve(bytes: number): StagingChunk {
    if (this.tail.end + bytes <= this.tail.memory.bytes.length) return this.tail;
    this.tail.next = { memory: this.#allocate(bytes), end: 0, next: undefined };
    return (this.tail = this.tail.next);
  }

  #allocate(bytes: number): FrameMemory {
    for (let spare = this.#spare.pop(); spare !== undefined; spare = this.#spare.pop()) {
      const memory = spare.deref();
      if (memory !== undefined && memory.bytes.length >= bytes) return memory;
    }
    const chunkBytes = Math.max(bytes, this.#chunkBytes, Math.min(this.allocatedBytes, CHUNK_BYTES / 4));
    this.allocatedBytes += chunkBytes;
    return new FrameMemory(Buffer.allocUnsafeSlow(chunkBytes).buffer);
  }

  #free({ memory }: StagingChunk): void {
    if (memory !== NO_MEMORY) this.#spare.push(new WeakRef(memory));
  }
}
