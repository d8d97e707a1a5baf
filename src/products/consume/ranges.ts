/** Finds single records through reads of ranges, and keeps their neighbours for the next calls. */
import { KIB, MIB } from '../../limits/limits.ts';
import type { Read, Records } from './consumer.ts';
import type { Span } from './finished.ts';
import { bytesOf } from './format.ts';

/** `replaced`: by key compaction or a truncation, of which no reader is told. */
export type Found<Item> = Item | 'missed' | 'replaced';

/** A range ends at a multiple of this, or with the batch that reaches so many bytes. */
const PAGE = 512;
const RANGE_BYTES: number = 32 * KIB;
const KEPT_BYTES: number = 16 * MIB;
/** What a record takes beside its content, as a row of a batch and as an object. */
const ROW_BYTES = 64;
const OBJECT_BYTES = 256;

/** It keeps the batches as they are, so that a record costs little unless it is asked for. */
interface Range {
  readonly from: number;
  to: number;
  readonly batches: Records[];
  readonly missed: Span[];
}

interface RangeOptions<Item> {
  readonly take: (records: Records, index: number) => Item;
  /** For small records that are also asked for backwards: it begins up to so many earlier in its page. */
  readonly earlier?: number;
}

export class Ranges<Item> {
  readonly #read: Read;
  readonly #options: RangeOptions<Item>;
  /** Both by page. */
  readonly #kept = new Map<number, Range[]>();
  readonly #reading = new Map<number, Promise<unknown>>();
  #bytes = 0;

  constructor(read: Read, options: RangeOptions<Item>) {
    this.#read = read;
    this.#options = options;
  }

  get isReading(): boolean {
    return this.#reading.size > 0;
  }

  /** `undefined` if it has to be read. */
  kept(place: number): Found<Item> | undefined {
    const ranges = this.#kept.get(place - (place % PAGE));
    const range = ranges?.findLast(({ from, to }) => from <= place && place < to);
    return range && foundIn(range, place, this.#options.take);
  }

  async get(place: number, isAlone: boolean): Promise<Found<Item>> {
    const page = place - (place % PAGE);
    if (isAlone) return this.#load(page, place, [place, place + 1]);
    for (;;) {
      const kept = this.kept(place);
      if (kept !== undefined) return kept;
      if (!this.#reading.has(page)) break;
      await this.#reading.get(page);
    }
    const loading = this.#load(page, place, [Math.max(page, place - (this.#options.earlier ?? 0)), page + PAGE]);
    this.#reading.set(page, loading);
    return loading.finally(() => this.#reading.delete(page));
  }

  async #load(page: number, place: number, [from, to]: Span): Promise<Found<Item>> {
    const range: Range = { from, to: from, batches: [], missed: [] };
    const skipped = (start: number, end: number): void => {
      range.missed.push([start, end]);
      range.to = end;
    };
    let bytes = OBJECT_BYTES;
    for await (const records of this.#read({ from, to, skipped })) {
      if (records.length === 0) continue;
      range.batches.push(records);
      range.to = placeAt(records, records.length - 1) + 1;
      bytes += memoryOf(records);
      if (bytes >= RANGE_BYTES && range.to > place) break;
    }
    if (this.#bytes >= KEPT_BYTES) {
      this.#kept.clear();
      this.#bytes = 0;
    }
    this.#bytes += bytes;
    this.#kept.getOrInsert(page, []).push(range);
    return foundIn(range, place, this.#options.take);
  }
}

function placeAt(records: Records, index: number): number {
  return records.position?.(index) ?? records.offset(index);
}

function memoryOf(records: Records): number {
  if (records.frameBytes !== undefined) return records.frameBytes + ROW_BYTES * records.length;
  return [...records].reduce((sum, record) => sum + bytesOf(record) + OBJECT_BYTES, 0);
}

function foundIn<Item>({ batches, missed }: Range, place: number, take: RangeOptions<Item>['take']): Found<Item> {
  for (const records of batches) {
    let index = Math.min(place - placeAt(records, 0), records.length - 1);
    // Only gaps make it look further.
    for (let at = Infinity; index >= 0 && at > place; index -= 1)
      if ((at = placeAt(records, index)) === place) return take(records, index);
  }
  return missed.some(([from, to]) => from <= place && place < to) ? 'missed' : 'replaced';
}
