/**
 * The publishers of one stream while the runs of a commit are placed: each pending id is compared, and set with its
 * run.
 */
import { invalid } from '../../errors/argument-checks.ts';
import { PUBLISHERS_MAX } from '../../limits/limits.ts';
import { expiredProducers, EXPIRY_MARKER } from '../../record/producer-expiry.ts';
import { isTransientPublisher } from '../../record/tracking-eviction.ts';
import type { PendingLastId, LastPublished } from '../runs.ts';
import type { StateEvent } from '../state/event.ts';
import type { StreamRow } from '../state/rows.ts';
import { checkInteger, checkTrackingReference } from './checks.ts';

/** Of one stream in one commit. The next commits forget the rest. */
export const EXPIRED_AT_ONCE = 1_024;

export class LastIds {
  readonly #stream: StreamRow;
  readonly #moved: Map<string, LastPublished> = new Map();

  constructor(stream: StreamRow) {
    this.#stream = stream;
  }

  /** Whether no record of the pending ids can have been stored through another writer. */
  accepts(pendingIds: readonly PendingLastId[]): boolean {
    const seen = new Set<string>();
    for (const { reference, previousId, publishingId } of pendingIds) {
      checkTrackingReference(reference);
      checkInteger(publishingId, 'a publishing id', previousId === undefined ? 0 : previousId + 1);
      if (seen.has(reference)) throw invalid(`a run names publisher ${reference} twice`);
      seen.add(reference);
    }
    return pendingIds.every(({ reference, previousId, firstId }) => {
      const lastPublished = this.#moved.get(reference) ?? this.#stream.publishers.get(reference);
      if (firstId !== undefined) return (lastPublished?.publishingId ?? -1) < firstId;
      return lastPublished?.publishingId === previousId;
    });
  }

  /** `shift`: from offsets of the pending ids to those of the stream. */
  move(
    pendingIds: readonly PendingLastId[],
    shift: number,
    { firstOffset, nextOffset }: { readonly firstOffset: number; readonly nextOffset: number },
  ): void {
    for (const { reference, publishingId, offset } of pendingIds) {
      checkInteger(offset + shift, 'the offset of a published record', firstOffset, nextOffset - 1);
      this.#moved.set(reference, { publishingId, offset: offset + shift });
    }
  }

  events(now: number): StateEvent[] {
    if (this.#moved.size === 0) return [];
    const expired = this.#expire(now);
    const marks = [...this.#moved].map(([reference, lastPublished]) => ({ reference, ...lastPublished }));
    const { streamId } = this.#stream;
    return [{ type: 'publishersMarked', streamId, marks, forgotten: [...expired, ...this.#leastRecent(expired)] }];
  }

  /** Returns the producers that go. It moves the marker once none is left. */
  #expire(now: number): Set<string> {
    const { publishers, publisherCount } = this.#stream;
    const offset = [...this.#moved].findLast(([reference]) => isTransientPublisher(reference))?.[1].offset;
    if (offset === undefined || this.#moved.size >= PUBLISHERS_MAX) return new Set();
    const due = expiredProducers(publishers, publisherCount + this.#fresh, now);
    const expired = due?.filter((reference) => !this.#moved.has(reference));
    if (expired !== undefined && expired.length < EXPIRED_AT_ONCE) {
      this.#moved.set(EXPIRY_MARKER, { publishingId: Math.floor(now), offset });
    }
    return new Set(expired?.slice(0, EXPIRED_AT_ONCE));
  }

  get #fresh(): number {
    return [...this.#moved.keys()].filter((reference) => !this.#stream.publishers.has(reference)).length;
  }

  /** Those that make room: the ones whose latest records lie lowest, transient ones first. */
  #leastRecent(expired: ReadonlySet<string>): string[] {
    const { publishers, publisherCount } = this.#stream;
    const excess = publisherCount + this.#fresh - expired.size - PUBLISHERS_MAX;
    if (excess <= 0) return [];
    const oldest = [...publishers]
      .filter(([reference]) => !this.#moved.has(reference) && !expired.has(reference))
      .sort(([, left], [, right]) => left.offset - right.offset)
      .map(([reference]) => reference);
    const lasting = oldest.filter((reference) => !isTransientPublisher(reference));
    return [...oldest.filter(isTransientPublisher), ...lasting].slice(0, excess);
  }
}
