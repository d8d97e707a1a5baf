/** Finds single records through reads of ranges, and keeps their neighbours for the next calls. */
import { KIB, MIB } from '../../limits/limits.ts';
import type { Read } from './consumer.ts';
import { bytesOf, placeOf, type SourceRecord } from './format.ts';

/** `replaced`: by key compaction or a truncation, of which no reader is told. */
export type Found = SourceRecord | 'missed' | 'replaced';

/** A range ends at a multiple of this, or after so many bytes. */
const PAGE = 512;
const RANGE_BYTES: number = 256 * KIB;
const KEPT_BYTES: number = 16 * MIB;
const BYTES_PER_PLACE = 256;

export class Ranges {
  readonly #read: Read;
  readonly #readsWholePages: boolean;
  readonly #kept = new Map<number, Found>();
  /** By page. */
  readonly #reading = new Map<number, Promise<unknown>>();
  #bytes = 0;

  /** `readsWholePages`: for small records that are also asked for backwards. */
  constructor(read: Read, readsWholePages: boolean = false) {
    this.#read = read;
    this.#readsWholePages = readsWholePages;
  }

  get isReading(): boolean {
    return this.#reading.size > 0;
  }

  async get(place: number, isAlone: boolean): Promise<Found> {
    if (isAlone) return this.#load(place, place, place + 1);
    const page = place - (place % PAGE);
    for (let other; !this.#kept.has(place) && (other = this.#reading.get(page)) !== undefined;) await other;
    const kept = this.#kept.get(place);
    if (kept !== undefined) return kept;
    const loading = this.#load(place, this.#readsWholePages ? page : place, page + PAGE);
    this.#reading.set(page, loading);
    return loading.finally(() => this.#reading.delete(page));
  }

  async #load(place: number, from: number, to: number): Promise<Found> {
    const range: (Found | undefined)[] = [];
    const skipped = (start: number, end: number): void => {
      for (let at = Math.max(start, from); at < Math.min(end, to); at += 1) range[at - from] = 'missed';
    };
    let bytes = 0;
    for await (const records of this.#read({ from, to, skipped })) {
      for (const record of records) {
        range[placeOf(record) - from] = record;
        bytes += bytesOf(record);
      }
      if (bytes >= RANGE_BYTES && from + range.length > place) break;
    }
    if (this.#bytes >= KEPT_BYTES) {
      this.#kept.clear();
      this.#bytes = 0;
    }
    this.#bytes += bytes + BYTES_PER_PLACE * range.length;
    for (const [index, found] of range.entries()) this.#kept.set(from + index, found ?? 'replaced');
    return range[place - from] ?? 'replaced';
  }
}
