/**
 * Decides whether published records that a commit has refused are duplicates, or conflict with another process.
 *
 * A process of a shared store may learn only at the commit of a *slot generation* (one use of a slot of the ring) that
 * a publisher has already reached an id elsewhere. The coordinator then refuses the run that holds the publisher's
 * records. The process searches the stream for the original (`originals.ts`). What it finds decides the answer to the
 * append, and to a *resend*, a later call with the same id:
 *
 * - A record with the same key and value: the append is a duplicate, and so is a resend.
 * - Another record, as when two senders share a name, or no record, because a higher id has *overtaken* the id:
 *   `ERR_MILLRACE_CONFLICT`. A resend gets `ERR_MILLRACE_INVALID_ARGUMENT`, and needs a new id.
 * - No verdict, because of an outage or the search's time limit: the append is a duplicate if the refused records
 *   include the publisher's last id, which suggests that the same call was stored elsewhere. Otherwise it is a
 *   conflict. A resend after that conflict searches again. If that search is interrupted too, the resend gets
 *   `ERR_MILLRACE_UNAVAILABLE`, and can be retried.
 * - No verdict for good, because records are removed or lost, or the search reaches its limit in bytes: the append is
 *   answered as in the previous case. A resend is a duplicate, like any id that is not above the last id. But if the
 *   search found another record under one of the other refused ids, this process refuses the resend too.
 *
 * A conflict also rejects the publisher's other appends in that run, those in flight behind them, and any trim of the
 * stream that is waiting for these appends. Other callers' appends succeed. If the publisher's last id reaches the
 * rejected ids through another process before they are resent, their originals are searched for in the same way.
 *
 * Before the process reports a conflict, it notes the ids with the coordinator, so that every process searches for the
 * original when one of them is resent. `last-id-lookups.ts` describes that.
 */
import { addIds, type RefusedIds } from '../refused-ids.ts';
import type { IdRange, Resent } from '../../tracking/stream-references.ts';
import { required } from '../../base/assert.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import { inSlices, type Sliced } from '../../base/slices.ts';
import type { LastPublished } from '../../coordinator/coordinator.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { FlushJob } from '../../flush/flush-job.ts';
import { groupFrames } from '../../flush/slot-frames.ts';
import { readFrameHeader } from '../../record/frame-reader.ts';
import { RecordBatch } from '../../record/record-batch.ts';
import { OriginalsSearch, type OriginalsSource } from './originals.ts';
import type { SpannedPendingId } from '../../tracking/shared-slot-generation.ts';

type Place = Pick<FlushJob, 'ring' | 'geometry' | 'slots'>;

/** The pending ids of one publisher in the runs that the commit has refused, in order. */
export interface RefusedPendingIds {
  readonly streamId: number;
  readonly reference: string;
  readonly pendingIds: SpannedPendingId[];
  /** The publisher's committed last id and its offset, which `judge` fills in. */
  lastPublished?: LastPublished | undefined;
}

/** What this process knows of the publishers of its open streams. `SharedTrackers` implements it. */
interface KnownPublishers {
  refreshLastId(streamId: number, reference: string): Promise<LastPublished | undefined>;
  hasConflict(streamId: number, reference: string): boolean;
  noteConflict(streamId: number, reference: string, skipped: readonly number[]): void;
  refusalsOf(streamId: number, reference: string): RefusedIds | undefined;
}

export class SlotGenerationResends {
  readonly #source: OriginalsSource;
  readonly #trackers: KnownPublishers;
  readonly #place: Place;

  constructor(source: OriginalsSource, trackers: KnownPublishers, place: Place) {
    this.#source = source;
    this.#trackers = trackers;
    this.#place = place;
  }

  /**
   * Searches for the originals of the refused records. Afterwards, either `conflict` returns an error for a publisher,
   * or its records up to its last id are duplicates. It is safe to call this again after a failure.
   */
  async judge(publishers: readonly RefusedPendingIds[]): Promise<void> {
    await sideBySide(publishers, async (publisher) => {
      publisher.lastPublished = await this.#trackers.refreshLastId(publisher.streamId, publisher.reference);
    });
    const searches = await inSlices(this.#searchesOf(publishers));
    await OriginalsSearch.runAll(this.#source, searches);
    const failed = new Map(
      searches.filter(({ isConfirmed }) => !isConfirmed).map((search) => [nameOf(search), search]),
    );
    const conflicting = publishers.filter(
      (publisher) =>
        failed.has(nameOf(publisher)) || this.#trackers.hasConflict(publisher.streamId, publisher.reference),
    );
    // Other processes learn of the conflict before the sender does, because it may resend through one of them.
    await sideBySide(conflicting, (publisher) => this.#tellOthers(publisher, failed.get(nameOf(publisher))?.overtaken));
    for (const { streamId, reference, isConfirmed, missing, unknown } of searches) {
      if (isConfirmed) continue;
      this.#trackers.noteConflict(streamId, reference, missing);
      this.#trackers.refusalsOf(streamId, reference)?.notFound(unknown);
    }
    for (const { streamId, reference, pendingIds, lastPublished } of conflicting) {
      this.#trackers.refusalsOf(streamId, reference)?.conflicted(idsOf(pendingIds), lastPublished?.publishingId ?? -1);
    }
  }

  /**
   * Notes the refused ids with the coordinator, and which of them are `missing` from the stream. It ignores a
   * `MillraceError` that is not retryable, as from a coordinator that cannot keep such notes, because throwing it would
   * fail the flush and stop the store.
   */
  async #tellOthers(
    { streamId, reference, pendingIds }: RefusedPendingIds,
    missing: readonly number[] = [],
  ): Promise<void> {
    try {
      await this.#source.coordinator.noteRefusedIds(streamId, reference, idsOf(pendingIds), addIds([], missing));
    } catch (error) {
      if (!isMillraceError(error) || error.retryable) throw error;
    }
  }

  /**
   * Returns the error for the publisher's records, if it has a conflict. The conflict may stem from an earlier slot
   * generation: later records must fail too, or their ids would pass the refused ones.
   */
  conflict(streamId: number, reference: string): MillraceError | undefined {
    if (!this.#trackers.hasConflict(streamId, reference)) return undefined;
    return new MillraceError(
      'ERR_MILLRACE_CONFLICT',
      `appends of publisher ${reference} to stream ${streamId} were refused: it has used or passed their ids through ` +
        'another process, and the same records were not found. A call that spans several objects may be partly ' +
        'stored. Use one sender for each publisher, and send calls that overlap to the same process',
      { details: { streamId, reference } },
    );
  }

  *#searchesOf(publishers: readonly RefusedPendingIds[]): Sliced<OriginalsSearch[]> {
    const records = yield* this.#recordsOf(new Set(publishers.map(({ streamId }) => streamId)));
    const searches: OriginalsSearch[] = [];
    for (const { streamId, reference, pendingIds, lastPublished } of publishers) {
      if (lastPublished === undefined) continue;
      const resent: Resent[] = [];
      for (const span of pendingIds.flatMap(({ spans }) => spans)) {
        for (let index = 0; index < span.records && span.firstId + index <= lastPublished.publishingId; index += 1) {
          const { key, value } = required(
            records.get(streamId)?.find(span.offset + index),
            'a pending id has its records',
          );
          resent.push({ publishingId: span.firstId + index, key, value });
          yield 1;
        }
      }
      if (resent.length > 0) searches.push(new OriginalsSearch(streamId, reference, lastPublished, resent));
    }
    return searches;
  }

  *#recordsOf(streamIds: ReadonlySet<number>): Sliced<Map<number, RecordBatch>> {
    const { ring, geometry, slots } = this.#place;
    const view = new DataView(ring);
    const records = new Map<number, RecordBatch>();
    for (const { streamId, positions } of groupFrames(view, geometry, slots)) {
      if (!streamIds.has(streamId)) continue;
      const frames = Buffer.concat(
        positions.map((at) => new Uint8Array(ring, at, readFrameHeader(view, at).frameBytes)),
      );
      records.set(streamId, RecordBatch.decode(frames, { name: 'the ring', baseOffset: 0 }, 0, Infinity));
      yield positions.length;
    }
    return records;
  }
}

function idsOf(pendingIds: readonly SpannedPendingId[]): IdRange {
  return [pendingIds[0]?.spans[0]?.firstId ?? 0, pendingIds.at(-1)?.publishingId ?? 0];
}

function nameOf({ streamId, reference }: Pick<RefusedPendingIds, 'streamId' | 'reference'>): string {
  return `${streamId} ${reference}`;
}
