/**
 * The memory of staged records, and of single appends that wait for room in the ring. Records are encoded as in a
 * frame, back to back in a linked list of reusable buffers. This file calls the buffers *chunks*, but they have nothing
 * to do with the chunks of a segment.
 */
import { required } from '../base/assert.ts';
import { MIB } from '../limits/limits.ts';
import { recordBytes } from '../record/frame-format.ts';
import { FrameMemory, writeRecord, writeTextRecord } from '../record/frame-writer.ts';
import { KEY_FIELD_MASK, type KeyField, keyRoom } from '../record/header-format.ts';
import { type RecordValue, valueRoom } from '../record/record-input.ts';

const CHUNK_BYTES: number = MIB;

export interface StagingChunk {
  /** The chunk's buffer, which is replaced by an empty one when the chunk is freed. */
  memory: FrameMemory;
  /** The index at which the chunk's last record ends. */
  end: number;
  next: StagingChunk | undefined;
}

/** Where the next record of a waiting call is. */
export interface StagingCursor {
  chunk: StagingChunk;
  at: number;
}

const NO_MEMORY = new FrameMemory(new ArrayBuffer(0));
/**
 * The buffers of freed chunks of at least the *full size*, `CHUNK_BYTES`. They are held weakly, so that they are reused
 * under sustained load and garbage-collected after it.
 */
const spares: WeakRef<FrameMemory>[] = [];

export class StagingArena {
  /** The chunk that is being filled: a cursor for the records staged next starts at its end. */
  tail: StagingChunk = { memory: NO_MEMORY, end: 0, next: undefined };
  /** The bytes of all chunks that the arena has ever had, including freed ones. */
  allocatedBytes: number = 0;
  /** The bytes of all records that were ever staged in the arena. */
  stagedBytes: number = 0;
  readonly #chunkBytes: number;

  /**
   * No chunk is smaller than the lesser of the two arguments. An arena for one call passes the size of its records as
   * `expectedBytes`. If that is small and more records come, the new chunks grow with the arena, up to 256 KiB.
   */
  constructor(expectedBytes: number = Infinity, chunkBytesMax: number = CHUNK_BYTES) {
    this.#chunkBytes = Math.min(expectedBytes, chunkBytesMax);
  }

  /** Encodes one record at the end of the arena, and returns its user bytes. */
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

  /**
   * Adds `bytes` to the last chunk, or to a new one if they do not fit, and returns that chunk. The caller must fill
   * those bytes with whole records.
   */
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

  /** Frees the chunk `first` and all later ones. None of their records may be needed any more. */
  release(first: StagingChunk = this.tail): void {
    for (let chunk: StagingChunk | undefined = first; chunk !== undefined; chunk = chunk.next) free(chunk);
    first.next = undefined;
    this.tail = { memory: NO_MEMORY, end: 0, next: undefined };
  }

  /** Returns the last chunk, after adding a new one if it lacks room for `bytes`. */
  #reserve(bytes: number): StagingChunk {
    if (this.tail.end + bytes <= this.tail.memory.bytes.length) return this.tail;
    this.tail.next = { memory: this.#allocate(bytes), end: 0, next: undefined };
    return (this.tail = this.tail.next);
  }

  #allocate(bytes: number): FrameMemory {
    const wanted = Math.max(bytes, this.#chunkBytes, Math.min(this.allocatedBytes, CHUNK_BYTES / 4));
    // Touching new memory for the first time costs more than copying the records. So a chunk of over half the full size
    // is rounded up to the full size, at which it can be reused.
    const chunkBytes = wanted > CHUNK_BYTES / 2 ? Math.max(wanted, CHUNK_BYTES) : wanted;
    this.allocatedBytes += chunkBytes;
    while (chunkBytes >= CHUNK_BYTES && spares.length > 0) {
      const memory = spares.pop()?.deref();
      if (memory !== undefined && memory.bytes.length >= chunkBytes) return memory;
    }
    return new FrameMemory(Buffer.allocUnsafeSlow(chunkBytes).buffer);
  }
}

/**
 * If the cursor is at the end of a chunk, moves it to the start of the next. With `isLastUse`, the chunk that it leaves
 * is freed.
 */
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

/**
 * Returns the bytes of the key, the headers and the value of the record at `at`. An absent key or value is stored with
 * a negative length, and counts as 0.
 */
export function contentBytes(words: Int32Array, at: number): number {
  return Math.max(0, words[at >>> 2] as number) + (Math.max(0, words[(at >>> 2) + 1] as number) & KEY_FIELD_MASK);
}
