/**
 * Finds the oldest waiting record of a consumer of `millrace/consume`, from the consumer's two hidden streams
 * (docs/internals/formats/consumers.md). A search reads the state stream back to the oldest entry. Its result holds
 * until that entry is removed, because new entries are of later records.
 */
import { lru } from '../../base/lru.ts';
import { parseSummary, prefixOf } from '../../record/consumer-state.ts';
import type { StoreStreams } from '../../stream/store-streams.ts';
import { rangeOf } from '../../stream/stream-range.ts';
import type { Stream } from '../../stream/stream.ts';

const KNOWN_MAX = 10_000;
/** The first character of an entry's key in the state stream. */
const ENTRY_KIND = 'e';
/** A copy's first line may continue in the next piece, but it has the timestamp within this many bytes. */
const TIMESTAMP_WITHIN = 64;

export interface WaitingRecord {
  /** Its offset in the consumed stream, or its position in the consumed feed. */
  readonly place: number;
  /** `undefined` if the record has no copy, as under a deletion deadline. */
  readonly timestamp: number | undefined;
}

interface FoundEntry {
  readonly key: string;
  /** Of the entry in the state stream. */
  readonly offset: number;
  readonly place: number;
  /** The offset at which the record's copy begins in the copies stream. */
  readonly piece: number | undefined;
}

interface Known {
  readonly entry: FoundEntry;
  readonly record: WaitingRecord;
  /** The state stream has no tombstone of the entry below this offset. */
  checkedTo: number;
}

export class OldestWaiting {
  readonly #streams: StoreStreams;
  /** By the id of the state stream. */
  readonly #known = lru<number, Known>(KNOWN_MAX);

  constructor(streams: StoreStreams) {
    this.#streams = streams;
  }

  /** Resolves with `undefined` if no record waits. */
  async of(sourceId: number, reference: string): Promise<WaitingRecord | undefined> {
    const prefix = prefixOf(sourceId, reference);
    const state = (await this.#streams.findIndex(`${prefix}state`))?.handle;
    if (state === undefined) return undefined;
    const { durableOffset } = await rangeOf(state);
    const known = this.#known.get(state.streamId);
    if (known !== undefined && (known.checkedTo === durableOffset || (await stillWaits(state, known)))) {
      known.checkedTo = durableOffset;
      return known.record;
    }
    const entry = await oldestEntry(state);
    if (entry === undefined) return undefined;
    const copies = (await this.#streams.findIndex(`${prefix}copies`))?.handle;
    const copy = entry.piece === undefined ? undefined : (await copies?.get(entry.piece))?.value;
    const record = { place: entry.place, timestamp: copy ? copiedTimestamp(copy) : undefined };
    this.#known.set(state.streamId, { entry, record, checkedTo: durableOffset });
    return record;
  }
}

async function stillWaits(state: Stream, { entry, checkedTo }: Known): Promise<boolean> {
  for await (const { value } of state.read({ from: checkedTo, key: entry.key, onTrimmed: 'skip' }))
    if (value === null) return false;
  // Key compaction or a trim may have removed the tombstone, but then the entry is gone too.
  return (await state.get(entry.offset)) !== undefined;
}

/** Reads backwards, so that an entry's tombstone comes before the entry. The summary says how many entries to find. */
async function oldestEntry(state: Stream): Promise<FoundEntry | undefined> {
  const removed = new Set<string>();
  let left: number | undefined;
  let oldest: FoundEntry | undefined;
  for await (const record of state.read({ from: 'last', reverse: true, onTrimmed: 'skip' })) {
    left ??= parseSummary(record).waiting;
    if (left === 0) break;
    const key = String(record.key);
    if (!key.startsWith(ENTRY_KIND) || removed.delete(key)) continue;
    if (record.value === null) {
      removed.add(key);
      continue;
    }
    left -= 1;
    const { place, pieces } = JSON.parse(String(record.value)) as { place: number; pieces: number[] };
    if (place < (oldest?.place ?? Infinity)) oldest = { key, offset: record.offset, place, piece: pieces[0] };
  }
  return oldest;
}

/** The timestamp of the record whose copy begins with this piece. */
function copiedTimestamp(piece: Buffer): number | undefined {
  const digits = /"timestamp":([^,]+),/.exec(piece.toString('latin1', 0, TIMESTAMP_WITHIN))?.[1];
  return digits === undefined ? undefined : Number(digits);
}
