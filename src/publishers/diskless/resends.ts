/**
 * Judges the published records of a slot generation's refused runs: they are duplicates, or conflict with another
 * process.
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

/** The pending ids of one publisher in the refused runs, in order. */
export interface RefusedPendingIds {
  readonly streamId: number;
  readonly reference: string;
  readonly pendingIds: SpannedPendingId[];
  /** Set by `judge`. */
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

  /** Afterwards a publisher has a `conflict`, or its records up to its last id are duplicates. It may be repeated. */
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
    // Before its sender hears of the conflict, and may turn to another process.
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

  /** Rejects only in an outage, since a missing note must not stop the store. */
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
   * The error for the publisher's records. It may stem from an earlier slot generation, whose ids they must not pass.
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
