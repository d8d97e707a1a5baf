/** Counts what key compaction would leave of a compacted stream's records, which come newest first. */
import { MIB } from '../../limits/limits.ts';
import type { RecordBatch } from '../../record/record-batch.ts';
import { userBytesOf } from './size-trims.ts';

/** Of the heap, for the keys of records that are not compacted yet. */
const KEY_BYTES_MAX: number = 16 * MIB;
const KEY_OVERHEAD_BYTES = 56;
/** With this share of replaced values, a compacted stream is worth a key compaction. */
const REPLACED_SHARE = 0.2;

export class LiveBytes {
  /** Tombstones go by themselves and must not push live keys out, so they do not count. */
  bytes = 0;
  readBytes = 0;
  /** The offset of the oldest record that is not known to be replaced. */
  oldestNeeded: number = Infinity;
  readonly #keys = new Set<string>();
  #room: number;
  #replacedBytes = 0;

  constructor(keyBytesMax: number = KEY_BYTES_MAX) {
    this.#room = keyBytesMax;
  }

  get needsCompaction(): boolean {
    return this.#room < 0 || this.#replacedBytes > REPLACED_SHARE * this.readBytes;
  }

  /** A record that `isCompacted` has no older one of its key. */
  add(batch: RecordBatch, index: number, isCompacted: boolean): void {
    const [key, bytes] = [batch.key(index), userBytesOf(batch, index)];
    const name = key === null ? undefined : Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1');
    this.readBytes += bytes;
    if (name !== undefined && this.#keys.has(name)) {
      this.#replacedBytes += bytes;
      return;
    }
    this.oldestNeeded = batch.offset(index);
    if (name !== undefined && !isCompacted && this.#room >= 0) this.#note(name);
    // With too many keys to tell what is replaced, only what the last key compaction has left counts.
    if (this.#room < 0 && !isCompacted) this.bytes = 0;
    else if (name === undefined || batch.value(index) !== null) this.bytes += bytes;
  }

  #note(name: string): void {
    this.#keys.add(name);
    this.#room -= name.length + KEY_OVERHEAD_BYTES;
  }
}
