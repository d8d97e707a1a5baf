/**
 * This is where a feed skips removed records. A window hands out its records in the order of their positions, and
 * leaves out those below their stream's log start. Records that were already gone when the window was loaded are not in
 * it.
 *
 * The application may take long over a window, so each record is first checked against removals since the load. After a
 * possible trim, the window asks the coordinator for the log start again. After a truncation or a key compaction, the
 * window ends at the first record that may be affected, and the reader loads a new one from that position. Trims by
 * other processes are noticed only after this process has polled for changes, and their key compactions are not
 * noticed.
 */
import { MIB } from '../../limits/limits.ts';
import type { StreamContext } from '../../stream/context.ts';
import type { HeldRecords } from '../reading/held-records.ts';
import type { MissedRecords } from './missed-records.ts';
import type { FeedRecord } from '../read-options.ts';
import { findNames, looksOf, recheck } from '../reading/strand-lookups.ts';
import type { Strand } from '../reading/strand.ts';
import { WindowLoader } from '../reading/window-loader.ts';
import type { WindowPlan } from '../reading/window-plan.ts';
import type { Spill } from '../spill/spill.ts';

const BATCH_RECORDS_MAX = 2_048;
/**
 * Limits a batch, estimated by the window's mean record size. The copies of a batch's records are all in memory at
 * once, and should be freed before they reach V8's old generation.
 */
const BATCH_BYTES_MAX: number = 4 * MIB;

/**
 * A window also acts as its current batch: `length` and `record` refer to the records that the last `prepare` chose.
 */
export class SkippingWindow {
  readonly plan: WindowPlan;
  readonly held: HeldRecords;
  /** The number of records of the current batch that have been handed out. */
  taken: number = 0;
  /** The first slot that has been neither handed out nor skipped. */
  slot: number = 0;
  /**
   * Tells the application of the records that it has missed before each record. The getter `length` calls it for all
   * but a batch's first record. For that one, the reader's loop calls it before it yields the batch.
   */
  missed: MissedRecords | undefined;
  readonly #context: StreamContext;
  /** Where the feed ended before the window was planned. */
  readonly #feedEnd: number;
  readonly #truncationsSeen: number;
  readonly #compactedSeen: number;
  #batch: number[] = [];
  /** The name of each strand's stream. */
  #names: string[] = [];
  /** While `#changes()` returns this value, the held records need no check for removals. */
  #intactAt = -1;
  /** While `#changes()` returns this value, the records of the current batch need no check for removals. */
  #preparedAt = -1;

  constructor(context: StreamContext, plan: WindowPlan, held: HeldRecords, feedEnd: number) {
    this.#feedEnd = feedEnd;
    this.#context = context;
    this.plan = plan;
    this.held = held;
    this.#truncationsSeen = context.removals.truncations.now();
    this.#compactedSeen = context.compactedRecords();
  }

  /** Loads the window's records. `names` caches the names of streams, by id, from one window to the next. */
  async load(spill: Spill, names: Map<number, string>, check: () => void): Promise<void> {
    const changes = this.#changes();
    const strands = await new WindowLoader(this.#context, spill, this.held, check).load(this.plan.strands);
    // Wait until truncations of these streams are durable. A crash could otherwise bring back records that were
    // skipped.
    await this.#context.tail.whenTruncated?.(strands);
    await findNames(this.#context, strands, names);
    this.#names = this.plan.strands.map(({ streamId }) => names.get(streamId) ?? '');
    if (strands.every((strand) => !strand.isTruncated && strand.logStart <= strand.nextOffset(0)))
      this.#intactAt = changes;
  }

  /**
   * The number of records in the batch. Callers read it before each record, and it shrinks to end the batch before a
   * record that may have been removed meanwhile. The first record needs no check, because `prepare` has just checked
   * it.
   */
  get length(): number {
    const { taken } = this;
    if (taken === 0 || taken === this.#batch.length) return this.#batch.length;
    const slot = this.#batch[taken] as number;
    if (this.#preparedAt !== this.#changes()) {
      const strand = this.#strandAt(slot);
      if (this.#mayBeTrimmed(strand) || this.#needsLoading(slot, strand)) return taken;
    }
    return this.missed?.admits(slot) === false ? taken : this.#batch.length;
  }

  /**
   * The read's iterator calls this to cut a batch down to the number of records that the read still wants. Nothing is
   * cut here, because `prepare` has already applied that limit.
   */
  first(): this {
    return this;
  }

  record(index: number): FeedRecord {
    const slot = this.#batch[index] as number;
    this.taken = index + 1;
    this.slot = slot + 1;
    return this.held.record(slot, this.plan.positionOf(slot), this.#names[this.held.strand(slot)] as string);
  }

  /** Whether all records are handed out, up to where the feed ended before the window was planned. */
  get isCaughtUp(): boolean {
    const { plan, held } = this;
    let slot = held.next(this.slot);
    while (slot < held.end && held.offset(slot) < this.#strandAt(slot).logStart) slot = held.next(slot + 1);
    return slot === plan.slots && plan.nextPosition >= this.#feedEnd;
  }

  /** Whether this window completes the read: it has `limit` records, or reaches `to` or the end of the feed. */
  satisfies(limit: number, to: number): boolean {
    const { plan, held } = this;
    if (held.end === plan.slots && plan.nextPosition >= Math.min(to, this.#feedEnd)) return true;
    let records = 0;
    for (let slot = held.next(0); slot < held.end; slot = held.next(slot + 1)) {
      if (held.offset(slot) >= this.#strandAt(slot).logStart) records += 1;
    }
    return records >= limit;
  }

  /**
   * Chooses the records of the next batch, and skips removed ones. Returns false if the window has no more records, or
   * if a new window must be loaded from `slot`.
   */
  async prepare(limit: number): Promise<boolean> {
    const most = Math.min(BATCH_RECORDS_MAX, Math.ceil(BATCH_BYTES_MAX / this.held.meanBytes));
    // An application that removes records as it reads ends every batch early. So prepare at most four times as many
    // records as it took from the last batch.
    let count = Math.min(most, this.taken === 0 ? Infinity : 4 * this.taken);
    this.taken = 0;
    for (; ; count = most) {
      const doubted = new Set<Strand>();
      this.#preparedAt = this.#changes();
      this.#batch = this.#nextSlots(count, doubted);
      if (doubted.size > 0) {
        this.#preparedAt = -1;
        await recheck(this.#context, [...doubted]);
        // `looksOf` counts this process's polls for changes by other processes, and each new poll makes a strand need
        // another `recheck`. Take the count after the answer. The query may outlast the interval between two polls, so
        // a count from before it could already be outdated.
        for (const slot of this.#batch) this.#strandAt(slot).looksSeen = looksOf(this.#context);
        this.#batch = this.#batch.filter((slot) => this.held.offset(slot) >= this.#strandAt(slot).logStart);
        if (this.#batch.length === 0) continue;
      }
      if (this.#batch.length > limit) this.#batch.length = limit;
      this.slot = this.#batch[0] ?? this.held.end;
      return this.#batch.length > 0 && !this.#needsLoading(this.slot, this.#strandAt(this.slot));
    }
  }

  /**
   * Frees the window's memory now. It has probably reached V8's old generation, which only a full collection would
   * free.
   */
  release(): void {
    this.held.release();
    this.plan.release();
  }

  #nextSlots(count: number, doubted: Set<Strand>): number[] {
    const { held } = this;
    const slots: number[] = [];
    const isIntact = this.#intactAt === this.#changes();
    for (let slot = held.next(this.slot); slot < held.end && slots.length < count; slot = held.next(slot + 1)) {
      if (!isIntact) {
        const strand = this.#strandAt(slot);
        if (held.offset(slot) < strand.logStart) continue;
        if (slots.length > 0 && this.#needsLoading(slot, strand)) break;
        if (this.#mayBeTrimmed(strand)) doubted.add(strand);
      }
      slots.push(slot);
    }
    this.slot = slots[0] ?? held.end;
    return slots;
  }

  /**
   * Returns a counter that grows when this process removes records of any stream, and when it polls for changes by
   * other processes.
   */
  #changes(): number {
    const { removals } = this.#context;
    return removals.count + removals.truncations.now() + this.#context.compactedRecords();
  }

  #strandAt(slot: number): Strand {
    return this.plan.strands[this.held.strand(slot)] as Strand;
  }

  #mayBeTrimmed({ streamId, trimsSeen, looksSeen }: Strand): boolean {
    return looksSeen !== looksOf(this.#context) || this.#context.removals.trims.hasChangedSince(streamId, trimsSeen);
  }

  /**
   * Whether a truncation, or a key compaction by this process, may have removed the record since the load. It must then
   * be loaded again, because the log start does not show such removals.
   */
  #needsLoading(slot: number, { streamId, isTruncated }: Strand): boolean {
    if (isTruncated || this.#context.removals.truncations.hasChangedSince(streamId, this.#truncationsSeen)) return true;
    return this.#context.compactedRecords() !== this.#compactedSeen && this.held.hasKeyField(slot);
  }
}
