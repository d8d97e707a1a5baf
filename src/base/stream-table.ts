/**
 * Rows of streams, by id and by name. Filling two `Map`s takes longer than all the rest of opening a large
 * store: here ids index pages, and names are hashed into numbers that the garbage collector never sees.
 */
import { assert } from './assert.ts';
import { systemRandom } from './random.ts';

/** Consecutive ids that share a page. Few, because one stream that outlives its neighbours keeps the whole page. */
const PAGE_STREAMS = 16;
/** A hash table grows in one piece, so the top bits of a hash choose one of several. */
const SHARD_BITS = 5;
const SHARDS: number = 2 ** SHARD_BITS;
const SLOTS_MIN = 4;
/** Shards fill evenly. Each grows at another load, or all would do so within one slice. */
const LOAD_MAX = 0.75;
const LOAD_STEP = 0.004;
/** So that nobody can choose names that collide. No answer and no order depends on it. */
const SEED = systemRandom.uint32() | 0;

export interface Named {
  readonly name: string;
  readonly streamId: number;
}

interface Shard {
  /** Pairs of a name's hash and its stream's id, found by linear probing. A hash of 0 marks a free slot. */
  slots: Float64Array;
  size: number;
  readonly loadMax: number;
}

export class StreamTable<Row> {
  readonly #pages: Map<number, (Row | undefined)[]> = new Map();
  readonly #shards: (Shard | undefined)[] = [];
  readonly #nameOf: (row: Row) => string;
  #size = 0;

  constructor(nameOf: (row: Row) => string) {
    this.#nameOf = nameOf;
  }

  get size(): number {
    return this.#size;
  }

  get(streamId: number): Row | undefined {
    if (typeof streamId !== 'number') return undefined;
    return this.#pages.get(Math.floor(streamId / PAGE_STREAMS))?.[streamId % PAGE_STREAMS];
  }

  named(name: string): Row | undefined {
    const hash = hashOf(name);
    const { slots } = this.#shardOf(hash);
    const at = this.#find(slots, name, hash);
    return slots[at] === 0 ? undefined : this.get(slots[at + 1] as number);
  }

  /** By ascending id, if they were added in that order. */
  *values(): Generator<Row, undefined> {
    for (const page of this.#pages.values()) {
      for (const stream of page) if (stream !== undefined) yield stream;
    }
  }

  /** Makes room for about so many streams in an empty table. */
  reserve(count: number): void {
    const slots = 2 ** Math.ceil(Math.log2((2 * count) / SHARDS));
    for (let shard = 0; slots > SLOTS_MIN && shard < SHARDS; shard += 1) {
      this.#shardOf(shard << (32 - SHARD_BITS)).slots = new Float64Array(2 * slots);
    }
  }

  add(streamId: number, stream: Row, hash: number = hashOf(this.#nameOf(stream))): void {
    const shard = this.#shardOf(hash);
    if (shard.size >= (shard.slots.length / 2) * shard.loadMax) shard.slots = doubled(shard.slots);
    const { slots } = shard;
    let at = homeOf(slots, hash);
    while (slots[at] !== 0 && slots[at] !== hash) at = following(slots, at);
    if (slots[at] !== 0) at = this.#find(slots, this.#nameOf(stream), hash);
    assert(slots[at] === 0, 'a name belongs to one stream');
    const number = Math.floor(streamId / PAGE_STREAMS);
    let page = this.#pages.get(number);
    if (page === undefined) this.#pages.set(number, (page = new Array<Row | undefined>(PAGE_STREAMS).fill(undefined)));
    assert(page[streamId % PAGE_STREAMS] === undefined, 'an id belongs to one stream');
    page[streamId % PAGE_STREAMS] = stream;
    slots[at] = hash;
    slots[at + 1] = streamId;
    shard.size += 1;
    this.#size += 1;
  }

  delete({ streamId, name }: Named): void {
    const number = Math.floor(streamId / PAGE_STREAMS);
    const page = this.#pages.get(number);
    const hash = hashOf(name);
    const shard = this.#shardOf(hash);
    const { slots } = shard;
    const at = this.#find(slots, name, hash);
    assert(page !== undefined && slots[at] !== 0, 'only a stream that is there is removed');
    page[streamId % PAGE_STREAMS] = undefined;
    if (page.every((stream) => stream === undefined)) this.#pages.delete(number);
    this.#size -= 1;
    shard.size -= 1;
    slots[at] = 0;
    // The gap would end the search for those behind it.
    for (let next = following(slots, at); slots[next] !== 0; next = following(slots, next)) {
      const moved = slots[next] as number;
      slots[next] = 0;
      put(slots, moved, slots[next + 1] as number);
    }
  }

  /** The slot of the name, or the free one that it would take. */
  #find(slots: Float64Array, name: string, hash: number): number {
    let at = homeOf(slots, hash);
    while (slots[at] !== 0 && (slots[at] !== hash || this.#nameOf(this.get(slots[at + 1] as number) as Row) !== name)) {
      at = following(slots, at);
    }
    return at;
  }

  #shardOf(hash: number): Shard {
    const index = hash >>> (32 - SHARD_BITS);
    const loadMax = LOAD_MAX - index * LOAD_STEP;
    return (this.#shards[index] ??= { slots: new Float64Array(2 * SLOTS_MIN), size: 0, loadMax });
  }
}

function doubled(before: Float64Array): Float64Array {
  const slots = new Float64Array(2 * before.length);
  for (let at = 0; at < before.length; at += 2) {
    if (before[at] !== 0) put(slots, before[at] as number, before[at + 1] as number);
  }
  return slots;
}

function put(slots: Float64Array, hash: number, streamId: number): void {
  let at = homeOf(slots, hash);
  while (slots[at] !== 0) at = following(slots, at);
  slots[at] = hash;
  slots[at + 1] = streamId;
}

function homeOf(slots: Float64Array, hash: number): number {
  return hash & (slots.length - 2);
}

function following(slots: Float64Array, at: number): number {
  return (at + 2) & (slots.length - 2);
}

/** Never 0. */
function hashOf(name: string): number {
  let hash = SEED;
  for (let index = 0; index < name.length; index += 1) hash = mixed(hash, name.charCodeAt(index));
  return hash | 1;
}

/** The same of an ASCII name, from its bytes. */
export function hashOfBytes(bytes: Uint8Array, from: number, to: number): number {
  let hash = SEED;
  for (let at = from; at < to; at += 1) hash = mixed(hash, bytes[at] as number);
  return hash | 1;
}

function mixed(hash: number, code: number): number {
  const product = Math.imul(hash ^ code, 0x9e3779b1);
  return product ^ (product >>> 15);
}
