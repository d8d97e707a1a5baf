/**
 * What a stream knows of its consumers and publishers: entries applied in log order. Pure data, the same in the writer,
 * in the flush and in a reader that loads a snapshot and the deltas behind it.
 */
import { PUBLISHERS_MAX } from '../limits/limits.ts';
import { isMarker } from './offset-markers.ts';
import { isTransientPublisher } from './tracking-eviction.ts';
import { TRACKING_ENTRY, type TrackingEntry } from './tracking-format.ts';

export interface LastPublished {
  readonly publishingId: number;
  /** Offset of the record with that id. */
  readonly offset: number;
}

export class TrackingState {
  readonly #offsets = new Map<string, number>();
  /** Those that published last come last: the first one is the first to be evicted. */
  readonly #publishers = new Map<string, LastPublished>();
  /** Who published last, and so needs no move to the end. */
  #latest: string = '';
  /** Its entry in `#publishers`, unless that may have been removed. */
  #latestPublished: { publishingId: number; offset: number } | undefined;
  /** False saves the search for a transient publisher. */
  #mayHaveTransient: boolean = false;

  /** By consumer. */
  get offsets(): ReadonlyMap<string, number> {
    return this.#offsets;
  }

  /** By publisher. A last id may change with its publisher's next record. */
  get publishers(): ReadonlyMap<string, LastPublished> {
    return this.#publishers;
  }

  publisher(reference: string): LastPublished | undefined {
    const lastPublished =
      (reference === this.#latest ? this.#latestPublished : undefined) ?? this.#publishers.get(reference);
    return lastPublished && { publishingId: lastPublished.publishingId, offset: lastPublished.offset };
  }

  get isEmpty(): boolean {
    return this.#offsets.size === 0 && this.#publishers.size === 0;
  }

  apply(entries: Iterable<TrackingEntry>): void {
    for (const entry of entries) {
      if (entry.type === TRACKING_ENTRY.offset) {
        if (!isMarker(entry.reference)) this.#offsets.set(entry.reference, entry.offset);
      } else if (entry.type === TRACKING_ENTRY.offsetRemoved) this.#offsets.delete(entry.reference);
      else if (entry.type === TRACKING_ENTRY.publisherRemoved) this.#remove(entry.reference);
      else if (entry.type === TRACKING_ENTRY.truncation) this.truncate(entry.offset);
      else this.published(entry.reference, entry.publishingId, entry.offset);
    }
  }

  /** A snapshot replaces everything. */
  replace(entries: Iterable<TrackingEntry>): void {
    this.#offsets.clear();
    this.#publishers.clear();
    this.#latestPublished = undefined;
    this.apply(entries);
  }

  /**
   * A publisher's record is in the log. With one publisher too many, the one that published least recently goes, and is
   * returned. Transient ones go before all others.
   */
  published(reference: string, publishingId: number, offset: number): string | undefined {
    if (reference !== this.#latest) {
      this.#publishers.delete(reference);
      this.#mayHaveTransient ||= isTransientPublisher(this.#latest);
    } else if (this.#latestPublished !== undefined) {
      this.#latestPublished.publishingId = publishingId;
      this.#latestPublished.offset = offset;
      return undefined;
    }
    this.#latest = reference;
    this.#latestPublished = { publishingId, offset };
    this.#publishers.set(reference, this.#latestPublished);
    if (this.#publishers.size <= PUBLISHERS_MAX) return undefined;
    const [first] = this.#publishers.keys();
    const least = this.#oldestTransient() ?? first;
    this.#publishers.delete(least as string);
    return least;
  }

  #remove(reference: string): void {
    this.#publishers.delete(reference);
    this.#latestPublished = undefined;
  }

  /** Never the one that published last. */
  #oldestTransient(): string | undefined {
    if (!this.#mayHaveTransient) return undefined;
    for (const reference of this.#publishers.keys()) {
      if (isTransientPublisher(reference) && reference !== this.#latest) return reference;
    }
    this.#mayHaveTransient = false;
    return undefined;
  }

  /**
   * The stream was truncated and goes on at `nextOffset`: consumers beyond it go back to its end, and publishers whose
   * last record is truncated are forgotten, for a last id must never outlive its record.
   */
  truncate(nextOffset: number): void {
    for (const [reference, offset] of this.#offsets) {
      if (offset < nextOffset) continue;
      if (nextOffset === 0) this.#offsets.delete(reference);
      else this.#offsets.set(reference, nextOffset - 1);
    }
    for (const [reference, { offset }] of this.#publishers) {
      if (offset >= nextOffset) this.#remove(reference);
    }
  }

  /** The whole state as entries. */
  snapshot(): TrackingEntry[] {
    const entries: TrackingEntry[] = [];
    for (const [reference, offset] of this.#offsets) entries.push({ type: TRACKING_ENTRY.offset, reference, offset });
    for (const [reference, lastPublished] of this.#publishers) {
      entries.push({ type: TRACKING_ENTRY.publisher, reference, ...lastPublished });
    }
    return entries;
  }
}

/**
 * The same in fewer words: only the last entry for each reference, and in front of them the lowest truncation. What is
 * left of the entries that came before a truncation lies below it, so that the truncation may come first.
 */
export function coalesce(entries: readonly TrackingEntry[]): TrackingEntry[] {
  // Most streams of a flush track nothing: two maps for each of thousands are worth saving.
  if (entries.length === 0) return [];
  let truncatedAt = Infinity;
  const consumers = new Map<string, TrackingEntry>();
  const publishers = new Map<string, TrackingEntry>();
  for (const entry of entries) {
    if (entry.type === TRACKING_ENTRY.truncation) {
      truncatedAt = Math.min(truncatedAt, entry.offset);
      for (const group of [consumers, publishers]) {
        for (const [reference, last] of group) group.set(reference, truncatedEntry(last, entry.offset));
      }
      continue;
    }
    const isPublisher = entry.type === TRACKING_ENTRY.publisher || entry.type === TRACKING_ENTRY.publisherRemoved;
    const group = isPublisher ? publishers : consumers;
    group.delete(entry.reference);
    group.set(entry.reference, entry);
  }
  const last = [...consumers.values(), ...publishers.values()];
  return truncatedAt === Infinity ? last : [{ type: TRACKING_ENTRY.truncation, offset: truncatedAt }, ...last];
}

/** What an entry comes to when the stream is truncated at `offset`. */
function truncatedEntry(entry: TrackingEntry, offset: number): TrackingEntry {
  if (entry.type === TRACKING_ENTRY.publisher && entry.offset >= offset) {
    return { type: TRACKING_ENTRY.publisherRemoved, reference: entry.reference };
  }
  if (entry.type !== TRACKING_ENTRY.offset || entry.offset < offset) return entry;
  const { reference } = entry;
  if (offset === 0) return { type: TRACKING_ENTRY.offsetRemoved, reference };
  return { type: TRACKING_ENTRY.offset, reference, offset: offset - 1 };
}
