/**
 * Finds the oldest waiting record of a consumer of `millrace/consume`, from the consumer's two hidden streams
 * (docs/internals/formats/consumers.md). The state stream has an *entry* for each waiting record, and later the entry's
 * tombstone. Entries are only roughly in the order of their records, and are removed in any order.
 *
 * A survey reads what the state stream has gained since the last one, and notes which entries are left. To save memory,
 * it keeps only the lowest place of each *section*, which is a fixed range of offsets in the state stream. Once the
 * entry with that place is gone, the survey reads that one section again.
 */
import { lru } from '../../base/lru.ts';
import { Turns } from '../../base/turns.ts';
import { prefixOf } from '../../record/consumer-state.ts';
import type { StreamRecord } from '../../record/record-batch.ts';
import type { StoreStreams } from '../../stream/store-streams.ts';
import { rangeOf } from '../../stream/stream-range.ts';
import type { Stream } from '../../stream/stream.ts';

const SECTION_OFFSETS = 256;
/** The sections of all consumers together. Each takes about 500 bytes. */
const SECTIONS_MAX = 65_536;
/** The key of an entry is this character, followed by the entry's offset. */
const ENTRY_KIND = 'e';
/** A copy's first line may continue in the next piece, but it has the timestamp within this many bytes. */
const TIMESTAMP_WITHIN = 64;

export interface WaitingRecord {
  /** Its offset in the consumed stream, or its position in the consumed feed. */
  readonly place: number;
  /** `undefined` if the record has no copy, as under a deletion deadline. */
  readonly timestamp: number | undefined;
}

interface Entry {
  /** The offset of the entry itself, in the state stream. */
  readonly offset: number;
  readonly place: number;
  /** The offset at which the record's copy begins in the copies stream. */
  readonly piece: number | undefined;
}

interface Section {
  /** Has a 1 for each offset at which an entry was read, until the entry's tombstone is read. */
  readonly waits: Uint8Array;
  /** No entry that is left in the section has a lower place than this one, which may be gone itself. */
  oldest: Entry;
}

export class OldestWaiting {
  readonly #streams: StoreStreams;
  /** By the id of the state stream. */
  readonly #known = lru<number, Entries>(SECTIONS_MAX, { weigh: ({ sectionCount }) => sectionCount });

  constructor(streams: StoreStreams) {
    this.#streams = streams;
  }

  /** Resolves with `undefined` if no record waits. */
  async of(sourceId: number, reference: string): Promise<WaitingRecord | undefined> {
    const prefix = prefixOf(sourceId, reference);
    const state = (await this.#streams.findIndex(`${prefix}state`))?.handle;
    if (state === undefined) return undefined;
    const entries = this.#known.get(state.streamId) ?? new Entries();
    const record = await entries.oldestRecord(state, async (piece) => {
      const copies = (await this.#streams.findIndex(`${prefix}copies`))?.handle;
      const copy = (await copies?.get(piece))?.value;
      return copy ? copiedTimestamp(copy) : undefined;
    });
    // The cache weighs a value only when it does not have it yet.
    this.#known.delete(state.streamId);
    this.#known.set(state.streamId, entries);
    return record;
  }
}

/** The entries of one state stream that have no tombstone below `#readTo`. */
class Entries {
  /** By their first offset. A section without entries is left out. */
  readonly #sections = new Map<number, Section>();
  /** Surveys can overlap, but the state stream must be applied in its order. */
  readonly #turns = new Turns();
  #readTo = 0;
  #oldest: WaitingRecord | undefined;
  /** The `#readTo` for which `#oldest` was found. */
  #foundAt = 0;

  get sectionCount(): number {
    return this.#sections.size;
  }

  /** `timeOfCopy` finds the timestamp of the record whose copy begins at an offset. */
  oldestRecord(
    state: Stream,
    timeOfCopy: (piece: number) => Promise<number | undefined>,
  ): Promise<WaitingRecord | undefined> {
    return this.#turns.take(async () => {
      const { durableOffset } = await rangeOf(state);
      if (durableOffset === this.#foundAt) return this.#oldest;
      await this.#readChanges(state, durableOffset);
      const entry = await this.#oldestEntry(state);
      const timestamp = entry?.piece === undefined ? undefined : await timeOfCopy(entry.piece);
      this.#oldest = entry && { place: entry.place, timestamp };
      this.#foundAt = durableOffset;
      return this.#oldest;
    });
  }

  async #readChanges(state: Stream, end: number): Promise<void> {
    // A shared store's database can be rolled back.
    if (end < this.#readTo) {
      this.#sections.clear();
      this.#readTo = 0;
    }
    for await (const batch of state.readBatches({ from: this.#readTo, to: end, onTrimmed: 'skip' })) {
      for (const record of batch) {
        const key = String(record.key);
        if (!key.startsWith(ENTRY_KIND)) continue;
        if (record.value === null) this.#remove(Number(key.slice(ENTRY_KIND.length)));
        else this.#add(entryOf(record));
      }
    }
    this.#readTo = end;
  }

  #add(entry: Entry): void {
    const section = this.#sections.getOrInsertComputed(sectionStartOf(entry.offset), () => ({
      waits: new Uint8Array(SECTION_OFFSETS),
      oldest: entry,
    }));
    section.waits[entry.offset % SECTION_OFFSETS] = 1;
    if (entry.place < section.oldest.place) section.oldest = entry;
  }

  #remove(offset: number): void {
    const waits = this.#sections.get(sectionStartOf(offset))?.waits;
    if (waits === undefined) return;
    waits[offset % SECTION_OFFSETS] = 0;
    if (!waits.includes(1)) this.#sections.delete(sectionStartOf(offset));
  }

  #waits(offset: number): boolean {
    return this.#sections.get(sectionStartOf(offset))?.waits[offset % SECTION_OFFSETS] === 1;
  }

  async #oldestEntry(state: Stream): Promise<Entry | undefined> {
    while (this.#sections.size > 0) {
      const { oldest } = this.#sections.values().reduce((a, b) => (b.oldest.place < a.oldest.place ? b : a));
      // Key compaction or a trim may have removed a tombstone before it was read, but then its entry is gone too.
      if (this.#waits(oldest.offset) && (await state.get(oldest.offset)) !== undefined) return oldest;
      this.#remove(oldest.offset);
      await this.#readAgain(state, sectionStartOf(oldest.offset));
    }
    return undefined;
  }

  async #readAgain(state: Stream, from: number): Promise<void> {
    const left: Entry[] = [];
    const to = Math.min(from + SECTION_OFFSETS, this.#readTo);
    for await (const record of state.read({ from, to, onTrimmed: 'skip' }))
      if (this.#waits(record.offset)) left.push(entryOf(record));
    this.#sections.delete(from);
    for (const entry of left) this.#add(entry);
  }
}

function sectionStartOf(offset: number): number {
  return offset - (offset % SECTION_OFFSETS);
}

function entryOf({ offset, value }: StreamRecord): Entry {
  const { place, pieces } = JSON.parse(String(value)) as { place: number; pieces: number[] };
  return { offset, place, piece: pieces[0] };
}

/** The timestamp of the record whose copy begins with this piece. */
function copiedTimestamp(piece: Buffer): number | undefined {
  const digits = /"timestamp":([^,]+),/.exec(piece.toString('latin1', 0, TIMESTAMP_WITHIN))?.[1];
  return digits === undefined ? undefined : Number(digits);
}
