/**
 * What a process remembers of the streams that it has committed to, so that it can judge the next commit without
 * loading them. Only speed depends on it: `guessed-commits.ts` has the server check all that it takes from here.
 */
import type { LRUCache } from 'lru-cache';
import { lru } from '../../base/lru.ts';
import type { LastPublished } from '../../coordinator/runs.ts';
import type { Excerpt } from './excerpt.ts';
import { DIGEST, type FeedRecord, type LoadedStream, type StreamRecord } from './records.ts';
import type { Changes, Snapshot, StreamUpdate } from './snapshot.ts';

/** Streams, publishers and consumers together. Metadata counts by its length. */
export const KNOWN_ROWS_MAX = 16_384;
const CHARACTERS_PER_ROW = 512;
/** Of one stream's publishers, and of its consumers. */
export const KNOWN_REFERENCES_MAX = 256;
/** A stream that somebody else has changed is loaded until so many commits in a row have found it as they left it. */
export const QUIET_COMMITS = 8;

/**
 * All that a commit takes from a stream's row, as SQL. Its totals are not part of it, because a commit only adds to
 * them: merges and trims may come between two commits.
 */
export const END: string = `concat_ws(' ', stream_id, next_offset, epoch, next_position, publishers, ${DIGEST},
  (records = 0 AND config -> 'retention' ->> 'deleteWhenEmpty' IS NOT DISTINCT FROM 'true')::int)`;

/** The same of a row in memory. */
export function endOf(row: LoadedStream): string {
  const isEmptied = row.records === 0 && row.config.retention.deleteWhenEmpty === true;
  const { stream_id, next_offset, epoch, next_position, publishers, digest } = row;
  return `${stream_id} ${next_offset} ${epoch} ${next_position} ${publishers} ${digest} ${Number(isEmptied)}`;
}

export interface KnownStream {
  readonly record: LoadedStream;
  /** Some of its publishers, the latest last. */
  readonly lastIds: ReadonlyMap<string, LastPublished>;
  /** All of them, if a commit has needed them. */
  consumers: ReadonlyMap<string, number> | undefined;
  /** Those that it is in, or is the index of. */
  readonly feeds: readonly FeedRecord[];
  /** Of an index: where its journal ends. */
  feedEnd: number;
  /** Commits that have yet to load it. Absent until a second commit has shown whether others write to it. */
  doubt: number | undefined;
}

export class KnownStreams {
  /** The coordinator's time, as a commit has last read it. */
  now: number = 1;
  readonly #streams: LRUCache<number, KnownStream> = lru(KNOWN_ROWS_MAX, { weigh: rowsOf });
  /** For the streams that have no doubt of their own. */
  #doubt = 0;

  get(streamId: number): KnownStream | undefined {
    return this.#streams.peek(streamId);
  }

  /** Whether the streams are probably as they are remembered. */
  trusts(streamIds: readonly number[]): boolean {
    return streamIds.every((streamId) => {
      const known = this.get(streamId);
      return known !== undefined && (known.doubt ?? this.#doubt) === 0;
    });
  }

  /**
   * Call it before a loaded commit is judged. Returns the streams that are not as they are remembered, and forgets the
   * deleted ones. If none explains why a guess has failed, it returns all, so that guesses cannot fail again and again.
   */
  surprises(excerpt: Excerpt, streamIds: readonly number[], hasMissed: boolean): Set<number> {
    const changed = streamIds.filter((streamId) => {
      const record = excerpt.streamRecords.get(streamId);
      return record === undefined ? this.#streams.delete(streamId) : this.#differs(excerpt, record);
    });
    return new Set(hasMissed && changed.length === 0 ? streamIds : changed);
  }

  #differs({ state, withConsumers }: Excerpt, record: LoadedStream): boolean {
    const { stream_id: streamId } = record;
    const known = this.get(streamId);
    if (known === undefined) return false;
    if (endOf(known.record) !== endOf(record)) return true;
    if (known.feedEnd !== (state.feeds.get(streamId)?.nextPosition ?? 0)) return true;
    if (known.consumers === undefined || !withConsumers.has(streamId)) return false;
    const { consumers } = state.stream(streamId);
    return (
      known.record.first_offset !== record.first_offset ||
      known.consumers.size !== consumers.size ||
      [...known.consumers].some(([reference, offset]) => consumers.get(reference) !== offset)
    );
  }

  /** Call it once the commit has succeeded. `rows` are the streams as it has left them. */
  learn(excerpt: Excerpt, rows: Snapshot['streams'], { streams }: Changes, surprises: ReadonlySet<number>): void {
    const { state, streamRecords, withConsumers } = excerpt;
    const feedsOf = feedFinder([...excerpt.feedRecords.values()]);
    this.now = state.now;
    this.#doubt = surprises.size > 0 ? QUIET_COMMITS : Math.max(0, this.#doubt - 1);
    for (const [streamId, loaded] of streamRecords) {
      const isSurprise = surprises.has(streamId);
      const known = isSurprise ? undefined : this.get(streamId);
      const { publishers, consumers } = state.stream(streamId);
      const kept = withConsumers.has(streamId) ? consumers : known?.consumers;
      this.#streams.set(streamId, {
        // A spread would give each row a hidden class of its own.
        record: Object.assign(rows.get(streamId) as StreamRecord, { digest: loaded.digest }),
        lastIds: latestIds(known?.lastIds, publishers),
        consumers: kept !== undefined && kept.size <= KNOWN_REFERENCES_MAX ? kept : undefined,
        feeds: feedsOf(loaded),
        feedEnd: 0,
        doubt: isSurprise ? QUIET_COMMITS : known && Math.max(0, (known.doubt ?? 0) - 1),
      });
    }
    for (const { streamId, nextPosition } of state.feeds.values()) {
      const index = this.get(streamId);
      if (index !== undefined) index.feedEnd = nextPosition;
    }
    // Only the server can tell the digest of a new config.
    for (const { stream_id, config } of streams.updated as readonly StreamUpdate[])
      if (config !== null) this.#streams.delete(stream_id);
  }

  /** Forgets what any other change of this process has outdated. */
  outdate({ streams, consumer_offsets: consumers }: Changes): void {
    const hasChanged = (column: string): boolean => streams.changedColumns?.has(column) === true;
    const movesEnds = hasChanged('next_position') || hasChanged('epoch');
    for (const { stream_id, config } of streams.updated as readonly StreamUpdate[])
      if (movesEnds || config !== null) this.#streams.delete(stream_id);
    for (const { stream_id } of streams.deleted as readonly StreamRecord[]) this.#streams.delete(stream_id);
    const trimmed = hasChanged('first_offset') ? streams.updated : [];
    for (const rows of [trimmed, consumers.inserted, consumers.updated, consumers.deleted]) {
      for (const { stream_id } of rows as readonly Pick<StreamRecord, 'stream_id'>[]) {
        const known = this.get(stream_id);
        if (known !== undefined) known.consumers = undefined;
      }
    }
  }
}

function rowsOf({ record, lastIds, consumers, feeds }: KnownStream): number {
  const characters = record.name.length + (record.config.metadata?.length ?? 0);
  return 1 + lastIds.size + (consumers?.size ?? 0) + feeds.length + Math.floor(characters / CHARACTERS_PER_ROW);
}

function latestIds(known: KnownStream['lastIds'] | undefined, seen: KnownStream['lastIds']): KnownStream['lastIds'] {
  if (seen.size === 0) return known ?? seen;
  const earlier = [...(known ?? [])].filter(([reference]) => !seen.has(reference));
  return new Map([...earlier, ...seen].slice(-KNOWN_REFERENCES_MAX));
}

/** A stream costs a lookup for each length that a prefix has, not a comparison for each feed. */
function feedFinder(feeds: readonly FeedRecord[]): (stream: StreamRecord) => readonly FeedRecord[] {
  if (feeds.length === 0) return () => feeds;
  const byKey = new Map<string | number, FeedRecord[]>();
  for (const feed of feeds)
    for (const key of [feed.stream_id, feed.prefix]) byKey.set(key, [...(byKey.get(key) ?? []), feed]);
  const lengths = [...new Set(feeds.map(({ prefix }) => prefix.length))];
  return ({ stream_id, name }) => {
    const prefixes = lengths.filter((length) => length <= name.length).map((length) => name.slice(0, length));
    return [stream_id, ...prefixes].flatMap((key) => byKey.get(key) ?? []);
  };
}
