/**
 * What the open slot generation of a store without a WAL holds besides records: publishers' pending ids and atomic
 * batches.
 */
import type { PendingLastId } from '../coordinator/coordinator.ts';
import type { LocalBatch } from '../flush/local-batches.ts';
import type { Mutable } from '../record/run-columns.ts';

/**
 * Streams and offsets of the batches in one slot generation, unless it has only one. Each makes up to two runs, and the
 * limit also keeps the coordinator's transaction short.
 */
export const SLOT_GENERATION_ENTRIES_MAX = 16_384;

/** Records whose publishing ids and local offsets are both consecutive. */
interface IdSpan {
  readonly firstId: number;
  readonly offset: number;
  records: number;
}

/** A frame names only its last id, which is too little to find the duplicates in it. */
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
  /** Those of each stream's last run, by reference. */
  readonly #openPendingIds = new Map<number, Map<string, Mutable<SpannedPendingId>>>();
  #batches: LocalBatch[] = [];
  #entries = 0;

  /** `seal` ends the slot generation, which calls `take`. */
  constructor(seal: () => void) {
    this.#seal = seal;
  }

  /** Of several records in one run, the first says what came before and the last which id is pending. */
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
    // A record that waited for room may be known as a duplicate by now. Its pending id must then be refused.
    const before = (previousId ?? -1) < firstId ? previousId : undefined;
    const pendingId = { reference, previousId: before, firstId, publishingId, offset, spans: [span] };
    this.#openPendingIds.getOrInsertComputed(streamId, () => new Map()).set(reference, pendingId);
    this.#pendingIds.getOrInsert(streamId, []).push(pendingId);
  }

  /** Ends the slot generation unless it can take a batch with so many streams and offsets. */
  makeRoom(entries: number): void {
    if (this.#entries > 0 && this.#entries + entries > SLOT_GENERATION_ENTRIES_MAX) this.#seal();
  }

  add(batch: LocalBatch, entries: number): void {
    this.#batches.push(batch);
    this.#entries += entries;
    for (const { streamId } of batch.parts) this.#openPendingIds.delete(streamId);
  }

  /** The slot generation has ended, and the next one is open. */
  take(): SlotGenerationNotes {
    const notes = { pendingIds: this.#pendingIds, batches: this.#batches };
    this.#pendingIds = new Map();
    this.#openPendingIds.clear();
    this.#batches = [];
    this.#entries = 0;
    return notes;
  }
}
