/**
 * A hash table of fixed size that finds the latest record of each key. Records are identified by their *ordinal*, which
 * is their number among the stream's records whose keys the job compares.
 *
 * The table holds the keys of a range of hashes. When it is full, it gives up the upper half of that range. Those keys
 * go to a temporary file, the *spill*, or are handled in another pass over the records.
 *
 * Keys are compared byte by byte, because comparing only their hashes would let a collision drop a live record. Only a
 * long key is represented by its SHA-256.
 */
import { createHash } from 'node:crypto';
import { assert } from '../../base/assert.ts';
import { bytesEqual } from '../../base/bytes.ts';

export interface KeyIndexLimits {
  /** The most keys that the index holds. It must be a power of two. */
  readonly keys: number;
  /** The most bytes of keys that the index holds. */
  readonly bytes: number;
}

/** The two sizes of the index. A job takes the larger if its memory allows, because a smaller index spills more. */
export const KEY_INDEXES: readonly [KeyIndexLimits, KeyIndexLimits] = [
  { keys: 2 ** 18, bytes: 8 * 1024 * 1024 },
  { keys: 2 ** 16, bytes: 2 * 1024 * 1024 },
];
const BYTES_PER_KEY = 28;

/** Returns the memory of an index: the keys' bytes, and `BYTES_PER_KEY` for each key in the table's other arrays. */
export function keyIndexBytes({ keys, bytes }: KeyIndexLimits): number {
  return keys * BYTES_PER_KEY + bytes;
}

/** A key that is longer than this is held as its SHA-256 digest, which takes 32 bytes instead of up to 64 KiB. */
export const VERBATIM_BYTES_MAX = 64;
/** One past the largest 32-bit hash. */
export const HASHES_END: number = 2 ** 32;
const EMPTY = 0;

export type KeyHash = (key: Uint8Array) => number;

/**
 * Receives the keys that the index gives up. For each key, it first gets the latest record that the index held, if any,
 * and then all later records in order.
 */
export interface KeySink {
  /** `held` is the key or its digest, valid during the call; `keyBytes` is the length of the key itself. */
  add(hash: number, held: Uint8Array, keyBytes: number, ordinal: number): void;
}

export class KeyIndex {
  readonly limits: KeyIndexLimits;
  readonly #hash: KeyHash;
  /**
   * The hash table. Each slot holds an entry's number plus one, or 0 if it is empty. There are twice as many slots as
   * entries.
   */
  readonly #slots: Uint32Array;
  readonly #hashes: Uint32Array;
  readonly #ordinals: Float64Array;
  readonly #keyAt: Uint32Array;
  /** The length of each entry's key, even if the index holds only the key's digest. */
  readonly #keyBytes: Uint32Array;
  readonly #arena: Uint8Array;
  #entries = 0;
  #filled = 0;
  #from = 0;
  #to: number = HASHES_END;
  #overflow: KeySink | undefined;

  /** `hash` must return unsigned 32-bit integers. */
  constructor(hash: KeyHash, limits: KeyIndexLimits = KEY_INDEXES[0]) {
    assert(Number.isInteger(Math.log2(limits.keys)), 'slots are found by masking');
    this.limits = limits;
    this.#hash = hash;
    this.#slots = new Uint32Array(limits.keys * 2);
    this.#hashes = new Uint32Array(limits.keys);
    this.#ordinals = new Float64Array(limits.keys);
    this.#keyAt = new Uint32Array(limits.keys);
    this.#keyBytes = new Uint32Array(limits.keys);
    this.#arena = new Uint8Array(limits.bytes);
  }

  /** Starts a pass over the keys whose hashes lie in [`from`, `to`). */
  begin(from: number, to: number, overflow?: KeySink): void {
    this.#from = from;
    this.#to = to;
    this.#overflow = overflow;
    this.#clear();
  }

  /** The hash at which the next pass must begin, or `HASHES_END` if this pass covers all remaining hashes. */
  get end(): number {
    return this.#to;
  }

  /**
   * Notes that the record `ordinal` has this key, and returns the ordinal of the key's previous record. It returns -1
   * if there is none, or if the key's hash is outside the current range. A key above the range goes to `overflow`, if
   * `begin` was given one. It returns `undefined` if the table is full and its range has shrunk to a single hash, which
   * takes a whole table of keys that collide.
   */
  put(key: Uint8Array, ordinal: number): number | undefined {
    const hash = this.#hash(key);
    if (hash < this.#from || (hash >= this.#to && this.#overflow === undefined)) return -1;
    return this.putHeld(hash, key.length <= VERBATIM_BYTES_MAX ? key : digestOf(key), key.length, ordinal);
  }

  /** Does what `put` does, for a key that is already hashed and is in the form that a `KeySink` receives. */
  putHeld(hash: number, held: Uint8Array, keyBytes: number, ordinal: number): number | undefined {
    if (hash >= this.#to) this.#overflow?.add(hash, held, keyBytes, ordinal);
    if (hash < this.#from || hash >= this.#to) return -1;
    const slot = this.#find(hash, held, keyBytes);
    const entry = (this.#slots[slot] as number) - 1;
    if (entry >= 0) {
      const before = this.#ordinals[entry] as number;
      this.#ordinals[entry] = ordinal;
      return before;
    }
    if (this.#entries === this.limits.keys || this.#filled + held.length > this.limits.bytes) {
      return this.#halve() ? this.putHeld(hash, held, keyBytes, ordinal) : undefined;
    }
    this.#add(slot, hash, held, keyBytes, ordinal);
    return -1;
  }

  /** Returns the key's slot, or the empty slot where it belongs. */
  #find(hash: number, held: Uint8Array, keyBytes: number): number {
    const mask = this.#slots.length - 1;
    let slot = hash & mask;
    for (;;) {
      const entry = (this.#slots[slot] as number) - 1;
      if (entry < 0) return slot;
      if (this.#hashes[entry] === hash && this.#keyBytes[entry] === keyBytes) {
        const at = this.#keyAt[entry] as number;
        if (bytesEqual(this.#arena.subarray(at, at + held.length), held)) return slot;
      }
      slot = (slot + 1) & mask;
    }
  }

  #add(slot: number, hash: number, held: Uint8Array, keyBytes: number, ordinal: number): void {
    const entry = this.#entries;
    this.#slots[slot] = entry + 1;
    this.#hashes[entry] = hash;
    this.#ordinals[entry] = ordinal;
    this.#keyAt[entry] = this.#filled;
    this.#keyBytes[entry] = keyBytes;
    this.#arena.set(held, this.#filled);
    this.#entries += 1;
    this.#filled += held.length;
  }

  /** Gives up the upper half of the range of hashes. Returns false if the range has only one hash left. */
  #halve(): boolean {
    if (this.#to - this.#from <= 1) return false;
    this.#to = this.#from + Math.ceil((this.#to - this.#from) / 2);
    const entries = this.#entries;
    this.#clear();
    for (let entry = 0; entry < entries; entry += 1) this.#move(entry);
    return true;
  }

  /**
   * Reinserts an entry after the range was halved, or gives it up. Entries move towards the front in ascending order,
   * so none is overwritten before it has moved.
   */
  #move(entry: number): void {
    const hash = this.#hashes[entry] as number;
    const ordinal = this.#ordinals[entry] as number;
    const at = this.#keyAt[entry] as number;
    const keyBytes = this.#keyBytes[entry] as number;
    const held = this.#arena.subarray(at, at + heldBytes(keyBytes));
    if (hash >= this.#to) {
      this.#overflow?.add(hash, held, keyBytes, ordinal);
      return;
    }
    const mask = this.#slots.length - 1;
    let slot = hash & mask;
    while (this.#slots[slot] !== EMPTY) slot = (slot + 1) & mask;
    this.#add(slot, hash, held, keyBytes, ordinal);
  }

  #clear(): void {
    // If the index holds few keys, emptying just their slots is cheaper than filling the whole table.
    if (this.#entries * 8 < this.#slots.length) {
      for (let entry = 0; entry < this.#entries; entry += 1) this.#emptySlotOf(entry);
    } else {
      this.#slots.fill(EMPTY);
    }
    this.#entries = 0;
    this.#filled = 0;
  }

  #emptySlotOf(entry: number): void {
    const mask = this.#slots.length - 1;
    let slot = (this.#hashes[entry] as number) & mask;
    while (this.#slots[slot] !== entry + 1) slot = (slot + 1) & mask;
    this.#slots[slot] = EMPTY;
  }
}

/** Returns the bytes that the index holds for a key of this length: the key itself, or its digest. */
export function heldBytes(keyBytes: number): number {
  return keyBytes <= VERBATIM_BYTES_MAX ? keyBytes : 32;
}

function digestOf(key: Uint8Array): Uint8Array {
  return createHash('sha256').update(key).digest();
}
