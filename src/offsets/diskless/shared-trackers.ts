/** The trackers of all open streams in a store without a WAL. */
import type { Background } from '../../base/background.ts';
import type { BatchAppend, BatchJudge } from '../../append/atomic-batch.ts';
import { type RefusedIds, refusalsOf } from '../../publishers/refused-ids.ts';
import { SharedLookups } from '../../coordinator/shared-lookups.ts';
import { type Coordinator, ONE_RUN, type LastPublished } from '../../coordinator/coordinator.ts';
import { unlessGone } from '../../coordinator/unless-gone.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { SEGMENT_RUNS_MAX } from '../../limits/limits.ts';
import type { LastIdLookupsHost } from '../../publishers/diskless/last-id-lookups.ts';
import type { OriginalsSource } from '../../publishers/diskless/originals.ts';
import { WaitLimit } from '../../tracking/wait-limit.ts';
import { SharedBatchJudge } from './shared-batch-judge.ts';
import type { SharedSlotGeneration } from '../../tracking/shared-slot-generation.ts';
import { SharedReferences } from './shared-references.ts';
import { type BatchOffsets, type TrackedStream, Trackers } from '../../tracking/trackers.ts';

const NO_OFFSETS: BatchOffsets = new Map();
/**
 * The most streams plus consumer offsets in one batch. Within this limit, the batch's runs fit into one segment, and
 * the description of its commit fits into one block, the unit in which the manifest is written.
 */
const BATCH_ENTRIES_MAX = SEGMENT_RUNS_MAX / 2;

export class SharedTrackers extends Trackers<SharedReferences> {
  readonly #coordinator: Coordinator;
  readonly #lastIdLookups: LastIdLookupsHost;
  readonly #background: Background;
  readonly #failed: (error: unknown) => void;
  readonly #maxInterval: number;
  readonly #slotGeneration: SharedSlotGeneration;

  constructor(
    source: OriginalsSource,
    background: Background,
    maxInterval: number,
    slotGeneration: SharedSlotGeneration,
  ) {
    super();
    const { coordinator, timers } = source;
    this.#slotGeneration = slotGeneration;
    this.#coordinator = coordinator;
    this.#lastIdLookups = { ...source, lookups: new SharedLookups(coordinator), waitLimit: new WaitLimit(timers) };
    this.#background = background;
    this.#failed = background.task('offsets').failed;
    this.#maxInterval = maxInterval;
  }

  /**
   * Loads nothing when a stream opens. The tracker asks the coordinator when a consumer or publisher is first needed.
   */
  async load(): Promise<undefined> {
    return undefined;
  }

  judge(appends: readonly BatchAppend[], offsets: BatchOffsets = NO_OFFSETS): BatchJudge {
    const judge = new SharedBatchJudge(appends, offsets, this.#slotGeneration);
    if (judge.entries > BATCH_ENTRIES_MAX) {
      throw new MillraceError(
        'ERR_MILLRACE_BATCH_TOO_LARGE',
        `batch of ${judge.entries} streams and offsets exceeds the limit of ${BATCH_ENTRIES_MAX}: split it`,
        { details: { entries: judge.entries, maxBatchEntries: BATCH_ENTRIES_MAX } },
      );
    }
    for (const [stream, stored] of offsets) judge.keepInOrder(this.of(stream).hold(stored));
    return judge;
  }

  protected make(stream: TrackedStream): SharedReferences {
    const { streamId } = stream;
    return new SharedReferences(streamId, {
      coordinator: this.#coordinator,
      lastIdLookups: this.#lastIdLookups,
      clock: this.#background.clock,
      failed: this.#failed,
      maxInterval: this.#maxInterval,
      later: (milliseconds, callback) => this.#background.timers.after(milliseconds, callback),
      addPendingId: (reference, previousId, publishingId, offset, records) => {
        this.#slotGeneration.addPendingId(streamId, reference, previousId, publishingId, offset, records);
      },
      beforeWrite: () => this.streams.flagMoves(),
      changed: () => void this.changed(stream),
    });
  }

  override async committedEnd(streamId: number): Promise<number | undefined> {
    const { lookups, waitLimit } = this.#lastIdLookups;
    return (await waitLimit.ask(() => lookups.findRuns(streamId, 0, ONE_RUN)))?.nextOffset;
  }

  /**
   * Stops repeating a failed query to find out when the coordinator is reachable again. Called when the store closes.
   */
  stop(): void {
    this.#lastIdLookups.waitLimit.stop();
  }

  /** Asks the coordinator for a publisher's last id, and passes it on to the stream's tracker. */
  async refreshLastId(streamId: number, reference: string): Promise<LastPublished | undefined> {
    const lastPublished = await unlessGone(this.#coordinator.publisherMark(streamId, reference), undefined);
    if (lastPublished !== undefined) this.find(streamId)?.advance(reference, lastPublished);
    return lastPublished;
  }

  noteConflict(streamId: number, reference: string, skipped: readonly number[]): void {
    this.find(streamId)?.noteConflict(reference, skipped);
  }

  refusalsOf(streamId: number, reference: string): RefusedIds | undefined {
    const stream = this.streams.find(streamId);
    return stream && refusalsOf(stream, reference);
  }

  hasConflict(streamId: number, reference: string): boolean {
    return this.find(streamId)?.conflict(reference) !== undefined;
  }

  async trimmed(streamId: number, firstOffset: number): Promise<void> {
    this.find(streamId)?.trimmed(firstOffset);
  }
}
