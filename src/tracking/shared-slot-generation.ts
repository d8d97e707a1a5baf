/**
 * In a store without a WAL, collects what the commit of the open slot generation needs besides its records: the
 * batches, and the *pending ids*, which are publishing ids whose records are appended but not committed. The offsets
 * here are *local*: this process counts them, and the coordinator assigns the real ones at the commit.
 */
import type { PendingLastId } from '../coordinator/coordinator.ts';
import type { LocalBatch } from '../flush/local-batches.ts';
import type { Mutable } from '../record/run-columns.ts';

/**
 * The most streams plus consumer offsets that the batches of one slot generation may have together. A single batch may
 * exceed it. Each stream of a batch adds up to two runs to the segment, and the limit also keeps the coordinator's
 * transaction short.
 */
export const SLOT_GENERATION_ENTRIES_MAX = 16_384;

/** Records whose publishing ids and local offsets are both consecutive. */
interface IdSpan {
  readonly firstId: number;
  readonly offset: number;
  records: number;
}

/**
 * A pending id with the ids of all records that led up to it. A frame stores only its last id, which is not enough to
 * find out which of its records are duplicates.
 */
export interface SpannedPendingId extends PendingLastId {
  readonly spans: IdSpan[];
}

/** What the commit of a slot generation needs. */
export interface SlotGenerationNotes {
  readonly pendingIds: ReadonlyMap<number, readonly SpannedPendingId[]>;
  readonly batches: readonly LocalBatch[];
}

export class SharedSlotGeneration {
  readonly #seal: () => void;
  #pendingIds = new Map<number, SpannedPendingId[]>();
  /** The pending ids of each stream's last run, by stream id and reference. Further records still extend these. */
  readonly #openPendingIds = new Map<number, Map<string, Mutable<SpannedPendingId>>>();
  #batches: LocalBatch[] = [];
  #entries = 0;

  /** `seal` must end the open slot generation, and thereby cause a call of `take`. */
  constructor(seal: () => void) {
    this.#seal = seal;
  }

  /**
   * Notes `records` records of a publisher, of which the last has `publishingId` and `offset`. A publisher has one
   * pending id in each run: its first record sets `previousId`, and its last sets the id and the offset.
   */
  addPendingId(
    streamId: number,
    reference: string,
    previousId: number | undefined,
    publishingId: number,
    offset: number,
    records: number,
  ): void {
    const span = { firstId: publishingId - records + 1, offset: offset - records + 1, records };
    const known = this.#openPendingIds.get(streamId)?.get(reference);
    if (known !== undefined) {
      const continues = span.firstId === known.publishingId + 1 && span.offset === known.offset + 1;
      if (continues) (known.spans.at(-1) as IdSpan).records += records;
      else known.spans.push(span);
      known.publishingId = publishingId;
      known.offset = offset;
      return;
    }
    const { firstId } = span;
    // While a record waited for room in the ring, this process may have learned that its id is already used. The
    // previous id is then left out, so that the coordinator's comparison fails and it refuses the record.
    const before = (previousId ?? -1) < firstId ? previousId : undefined;
    const pendingId = { reference, previousId: before, firstId, publishingId, offset, spans: [span] };
    this.#openPendingIds.getOrInsertComputed(streamId, () => new Map()).set(reference, pendingId);
    this.#pendingIds.getOrInsert(streamId, []).push(pendingId);
  }

  /** Ends the slot generation if a batch with `entries` streams and offsets would take it over the limit. */
  makeRoom(entries: number): void {
    if (this.#entries > 0 && this.#entries + entries > SLOT_GENERATION_ENTRIES_MAX) this.#seal();
  }

  add(batch: LocalBatch, entries: number): void {
    this.#batches.push(batch);
    this.#entries += entries;
    for (const { streamId } of batch.parts) this.#openPendingIds.delete(streamId);
  }

  /** Called when the slot generation ends. Returns what was collected, and starts empty for the next one. */
  take(): SlotGenerationNotes {
    const notes = { pendingIds: this.#pendingIds, batches: this.#batches };
    this.#pendingIds = new Map();
    this.#openPendingIds.clear();
    this.#batches = [];
    this.#entries = 0;
    return notes;
  }
}
