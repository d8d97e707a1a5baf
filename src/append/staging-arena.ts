/**
 * The memory of staged records, and of single ones that wait for room in the ring. Records are encoded as in a frame,
 * back to back in reusable chunks.
 */
import { required } from '../base/assert.ts';
import { MIB } from '../limits/limits.ts';
import { recordBytes } from '../record/frame-format.ts';
import { FrameMemory, writeRecord, writeTextRecord } from '../record/frame-writer.ts';
import { KEY_FIELD_MASK, type KeyField, keyRoom } from '../record/header-format.ts';
import { type RecordValue, valueRoom } from '../record/record-input.ts';

const CHUNK_BYTES: number = MIB;

export interface StagingChunk {
  /** Empty once it is free. */
  memory: FrameMemory;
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
/** Free chunks of the full size. Held weakly: reused under sustained load, collected after it. */
const spares: WeakRef<FrameMemory>[] = [];

export class StagingArena {
  /** The chunk that is being filled: a cursor for the records staged next starts at its end. */
  tail: StagingChunk = { memory: NO_MEMORY, end: 0, next: undefined };
  /** Of all chunks so far, collected ones included. */
  allocatedBytes: number = 0;
  /** Of all records so far. */
  stagedBytes: number = 0;
  readonly #chunkBytes: number;

  /** `expectedBytes`: of all records, where the arena is for one call. Beyond them, chunks grow by doubling. */
  constructor(expectedBytes: number = Infinity, chunkBytesMax: number = CHUNK_BYTES) {
    this.#chunkBytes = Math.min(expectedBytes, chunkBytesMax);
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

  /** Returns the tail, whose last `bytes` the caller fills with whole records. */
  extend(bytes: number): StagingChunk {
    const tail = this.#reserve(bytes);
    tail.end += bytes;
    this.stagedBytes += bytes;
    return tail;
  }

  /** Copies `bytes` of records from another arena. */
  copy({ chunk: source, at: from }: StagingCursor, bytes: number): void {
    for (let left = bytes; left > 0;) {
      if (from === source.end) {
        source = required(source.next, 'the records are staged');
        from = 0;
      }
      const part = Math.min(left, source.end - from);
      const { memory, end } = this.extend(part);
      from += source.memory.bytes.copy(memory.bytes, end - part, from, from + part);
      left -= part;
    }
  }

  /** No record from the chunk `first` on is needed any more. */
  release(first: StagingChunk = this.tail): void {
    for (let chunk: StagingChunk | undefined = first; chunk !== undefined; chunk = chunk.next) free(chunk);
    first.next = undefined;
    this.tail = { memory: NO_MEMORY, end: 0, next: undefined };
  }

  /** The tail, with room for `bytes`. */
  #reserve(bytes: number): StagingChunk {
    if (this.tail.end + bytes <= this.tail.memory.bytes.length) return this.tail;
    this.tail.next = { memory: this.#allocate(bytes), end: 0, next: undefined };
    return (this.tail = this.tail.next);
  }

  #allocate(bytes: number): FrameMemory {
    const wanted = Math.max(bytes, this.#chunkBytes, Math.min(this.allocatedBytes, CHUNK_BYTES / 4));
    // The first touch of new memory costs more than the copy, so a large chunk is one that can be used again.
    const chunkBytes = wanted > CHUNK_BYTES / 2 ? Math.max(wanted, CHUNK_BYTES) : wanted;
    this.allocatedBytes += chunkBytes;
    while (chunkBytes >= CHUNK_BYTES && spares.length > 0) {
      const memory = spares.pop()?.deref();
      if (memory !== undefined && memory.bytes.length >= chunkBytes) return memory;
    }
    return new FrameMemory(Buffer.allocUnsafeSlow(chunkBytes).buffer);
  }
}

/** Moves a cursor from the end of a chunk to its next record. `isLastUse`: that chunk is then free. */
export function seek(cursor: StagingCursor, isLastUse: boolean): void {
  const { chunk } = cursor;
  if (cursor.at < chunk.end) return;
  cursor.chunk = required(chunk.next, 'a cursor has a staged record ahead');
  cursor.at = 0;
  if (isLastUse) free(chunk);
}

function free(chunk: StagingChunk): void {
  if (chunk.memory.bytes.length >= CHUNK_BYTES) spares.push(new WeakRef(chunk.memory));
  chunk.memory = NO_MEMORY;
}

/** Bytes of the key field and the value of the record at `at`; an absent one has a negative length. */
export function contentBytes(words: Int32Array, at: number): number {
  return Math.max(0, words[at >>> 2] as number) + (Math.max(0, words[(at >>> 2) + 1] as number) & KEY_FIELD_MASK);
}
