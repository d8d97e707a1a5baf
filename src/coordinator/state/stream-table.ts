/**
 * The rows of all streams, by id and by name. Filling two `Map`s takes longer than all the rest of opening a large
 * store: here ids index pages, and names are hashed into numbers that the garbage collector never sees.
 */
import { assert } from '../../base/assert.ts';
import { systemRandom } from '../../base/random.ts';
import type { StreamRow } from './rows.ts';

/** Consecutive ids that share a page. Few, because one stream that outlives its neighbours keeps the whole page. */
const PAGE_STREAMS = 16;
const SLOTS_MIN = 4;
const LOAD_MAX = 0.75;
/** So that nobody can choose names that collide. No answer and no order depends on it. */
const SEED = systemRandom.uint32() | 0;

export class StreamTable {
  readonly #pages: Map<number, (StreamRow | undefined)[]> = new Map();
  /** Pairs of a name's hash and its stream's id, found by linear probing. A hash of 0 marks a free slot. */
  #slots: Float64Array = new Float64Array(2 * SLOTS_MIN);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(streamId: number): StreamRow | undefined {
    const stream = this.#pages.get(Math.floor(streamId / PAGE_STREAMS))?.[streamId % PAGE_STREAMS];
    return stream?.streamId === streamId ? stream : undefined;
  }

  has(streamId: number): boolean {
    return this.get(streamId) !== undefined;
  }

  named(name: string): StreamRow | undefined {
    const at = this.#find(name, hashOf(name));
    return this.#slots[at] === 0 ? undefined : this.get(this.#slots[at + 1] as number);
  }

  /** By ascending id, if they were added in that order. */
  *values(): Generator<StreamRow> {
    for (const page of this.#pages.values()) {
      for (const stream of page) if (stream !== undefined) yield stream;
    }
  }

  add(stream: StreamRow): void {
    const { streamId, name } = stream;
    if (this.#size >= (this.#slots.length / 2) * LOAD_MAX) this.#grow();
    const hash = hashOf(name);
    const at = this.#find(name, hash);
    assert(this.#slots[at] === 0, 'a name belongs to one stream');
    const number = Math.floor(streamId / PAGE_STREAMS);
    let page = this.#pages.get(number);
    if (page === undefined) this.#pages.set(number, (page = new Array<StreamRow | undefined>(PAGE_STREAMS)));
    assert(page[streamId % PAGE_STREAMS] === undefined, 'an id belongs to one stream');
    page[streamId % PAGE_STREAMS] = stream;
    this.#slots[at] = hash;
    this.#slots[at + 1] = streamId;
    this.#size += 1;
  }

  delete({ streamId, name }: StreamRow): void {
    const number = Math.floor(streamId / PAGE_STREAMS);
    const page = this.#pages.get(number);
    const at = this.#find(name, hashOf(name));
    assert(page !== undefined && this.#slots[at] !== 0, 'only a stream that is there is removed');
    page[streamId % PAGE_STREAMS] = undefined;
    if (page.every((stream) => stream === undefined)) this.#pages.delete(number);
    this.#size -= 1;
    const slots = this.#slots;
    slots[at] = 0;
    // The gap would end the search for those behind it.
    for (let next = following(slots, at); slots[next] !== 0; next = following(slots, next)) {
      const hash = slots[next] as number;
      slots[next] = 0;
      put(slots, hash, slots[next + 1] as number);
    }
  }

  /** The slot of the name, or the free one that it would take. */
  #find(name: string, hash: number): number {
    const slots = this.#slots;
    let at = homeOf(slots, hash);
    while (slots[at] !== 0 && (slots[at] !== hash || this.get(slots[at + 1] as number)?.name !== name)) {
      at = following(slots, at);
    }
    return at;
  }

  #grow(): void {
    const before = this.#slots;
    this.#slots = new Float64Array(2 * before.length);
    for (let at = 0; at < before.length; at += 2) {
      if (before[at] !== 0) put(this.#slots, before[at] as number, before[at + 1] as number);
    }
  }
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
  for (let index = 0; index < name.length; index += 1) {
    hash = Math.imul(hash ^ name.charCodeAt(index), 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return hash | 1;
}
