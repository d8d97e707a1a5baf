/**
 * Finds the streams whose time has come without visiting the others. An index is built in one pass when it is first
 * asked for, and follows the events from then on.
 */
import type { Sliced } from '../../base/slices.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import type { StreamRow } from './rows.ts';
import type { StreamRows } from './stream-rows.ts';

/** What an index orders by; `Infinity` leaves the stream out. Only an event of the stream may change it. */
export type StreamKey<State = never> = (state: State, stream: StreamRow) => number;

/** The part of the state that is needed here; `State` imports this file. */
interface Indexed {
  readonly streams: StreamRows;
  readonly indexes: Map<StreamKey, StreamIndex>;
}

const BLOCK_STREAMS = 256;

/** Consecutive stream ids. */
interface Block {
  readonly keys: Float64Array;
  /** At most the least key: a search makes it exact. */
  least: number;
  /** Renewed by every event of a stream that has a key, or had one until then. */
  stamp: number;
}

/** Of all indexes, so that a state that is loaded anew repeats no stamp. */
let lastStamp = 0;

export class StreamIndex {
  /** By first id. Blocks without keys are left out, so streams with default settings take no memory. */
  readonly #blocks = new Map<number, Block>();

  set(streamId: number, key: number): void {
    if (key === Infinity && this.#blocks.size === 0) return;
    const place = streamId % BLOCK_STREAMS;
    let block = this.#blocks.get(streamId - place);
    if (block === undefined) {
      if (key === Infinity) return;
      block = { keys: new Float64Array(BLOCK_STREAMS).fill(Infinity), least: key, stamp: 0 };
      this.#blocks.set(streamId - place, block);
    }
    if (key < Infinity || block.keys[place] !== Infinity) block.stamp = ++lastStamp;
    block.keys[place] = key;
    block.least = Math.min(block.least, key);
  }

  /** The blocks that may have keys, as ranges of ids. */
  stamps(): { from: number; to: number; stamp: number }[] {
    return Array.from(this.#blocks, ([from, { stamp }]) => ({ from, to: from + BLOCK_STREAMS, stamp }));
  }

  /** The least key; `Infinity` without any. */
  least(): number {
    let least = Infinity;
    for (const [firstId, block] of this.#blocks) {
      if (block.least < least) least = Math.min(least, this.#tighten(firstId, block));
    }
    return least;
  }

  /** The ids with the `count` least keys. Only blocks that may hold one are searched. */
  lowest(count: number): number[] {
    const found: [streamId: number, key: number][] = [];
    for (const [firstId, block] of [...this.#blocks].sort(([, left], [, right]) => left.least - right.least)) {
      const bound = found[count - 1]?.[1] ?? Infinity;
      if (block.least >= bound) break;
      if (this.#tighten(firstId, block) >= bound) continue;
      block.keys.forEach((key, place) => key < bound && found.push([firstId + place, key]));
      found.sort(([, left], [, right]) => left - right).splice(count);
    }
    return found.map(([streamId]) => streamId);
  }

  /** The ids whose key is below `bound`, ascending. */
  *below(bound: number): Iterable<number> {
    const found: [number, Block][] = [];
    for (const entry of this.#blocks) if (entry[1].least < bound) found.push(entry);
    for (const [firstId, block] of found.sort(([left], [right]) => left - right)) {
      if (this.#tighten(firstId, block) >= bound) continue;
      for (let place = 0; place < BLOCK_STREAMS; place += 1) {
        if ((block.keys[place] as number) < bound) yield firstId + place;
      }
    }
  }

  #tighten(firstId: number, block: Block): number {
    block.least = block.keys.reduce((least, key) => Math.min(least, key));
    if (block.least === Infinity) this.#blocks.delete(firstId);
    return block.least;
  }
}

/** With `isKeyed`, only streams with settings of their own that pass it can have a key. */
export function* buildIndex<State extends Indexed>(
  state: State,
  keyOf: StreamKey<State>,
  isKeyed?: (config: StreamConfig) => boolean,
): Sliced<StreamIndex> {
  const known = state.indexes.get(keyOf);
  if (known !== undefined) return known;
  const index = new StreamIndex();
  yield* state.streams.visit((stream) => {
    const key = keyOf(state, stream);
    if (key < Infinity) index.set(stream.streamId, key);
  }, isKeyed);
  state.indexes.set(keyOf, index);
  return index;
}

/** Brings the indexes up to date with a stream that has changed, or was deleted. */
export function reindex(state: Indexed, streamId: number): void {
  const stream = state.streams.get(streamId);
  for (const [keyOf, index] of state.indexes) {
    index.set(streamId, stream === undefined ? Infinity : (keyOf as StreamKey<Indexed>)(state, stream));
  }
}
