/**
 * Hands out the records of a window in the order of their positions. A reader may take long over them, so each is first
 * held against what was removed since it was loaded.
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
/** Of records of the window's mean size. All copies of a batch are alive together, and should die young. */
const BATCH_BYTES_MAX: number = 4 * MIB;

/** As a batch, it has the records that the last `prepare` found. */
export class SkippingWindow {
  readonly plan: WindowPlan;
  readonly held: HeldRecords;
  /** Records handed out of the batch. */
  taken: number = 0;
  /** The first slot that is neither handed out nor passed over. */
  slot: number = 0;
  /** Asked before each record of a batch but the first, as `length` is read. */
  missed: MissedRecords | undefined;
  readonly #context: StreamContext;
  /** Where the feed ended before the window was planned. */
  readonly #feedEnd: number;
  readonly #truncationsSeen: number;
  readonly #compactedSeen: number;
  #batch: number[] = [];
  /** By strand. */
  #names: string[] = [];
  /** While `#changes` has this value, every record that is held may be handed out. */
  #intactAt = -1;
  /** The same for the records of the batch. */
  #preparedAt = -1;

  constructor(context: StreamContext, plan: WindowPlan, held: HeldRecords, feedEnd: number) {
    this.#feedEnd = feedEnd;
    this.#context = context;
    this.plan = plan;
    this.held = held;
    this.#truncationsSeen = context.removals.truncations.now();
    this.#compactedSeen = context.compactedRecords();
  }

  /** `names` remembers those of streams from one window to the next. */
  async load(spill: Spill, names: Map<number, string>, check: () => void): Promise<void> {
    const changes = this.#changes();
    const strands = await new WindowLoader(this.#context, spill, this.held, check).load(this.plan.strands);
    // Otherwise a crash could bring back records that the reader has passed over.
    await this.#context.tail.whenTruncated?.(strands);
    await findNames(this.#context, strands, names);
    this.#names = this.plan.strands.map(({ streamId }) => names.get(streamId) ?? '');
    if (strands.every((strand) => !strand.isTruncated && strand.logStart <= strand.nextOffset(0)))
      this.#intactAt = changes;
  }

  /** The batch ends in front of a record that has come into doubt. Its first was checked during the reader's call. */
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

  /** `prepare` has applied the limit. */
  first(): this {
    return this;
  }

  record(index: number): FeedRecord {
    const slot = this.#batch[index] as number;
    this.taken = index + 1;
    this.slot = slot + 1;
    return this.held.record(slot, this.plan.positionOf(slot), this.#names[this.held.strand(slot)] as string);
  }

  /** Whether all records up to the end of the feed are handed out. */
  get isCaughtUp(): boolean {
    const { plan, held } = this;
    let slot = held.next(this.slot);
    while (slot < held.end && held.offset(slot) < this.#strandAt(slot).logStart) slot = held.next(slot + 1);
    return slot === plan.slots && plan.nextPosition >= this.#feedEnd;
  }

  /** Whether it has `limit` records, or else all up to the position `to` or the end of the feed. */
  satisfies(limit: number, to: number): boolean {
    const { plan, held } = this;
    if (held.end === plan.slots && plan.nextPosition >= Math.min(to, this.#feedEnd)) return true;
    let records = 0;
    for (let slot = held.next(0); slot < held.end; slot = held.next(slot + 1)) {
      if (held.offset(slot) >= this.#strandAt(slot).logStart) records += 1;
    }
    return records >= limit;
  }

  /** Makes the next batch. False when the window has no more, or must be loaded again from `slot`. */
  async prepare(limit: number): Promise<boolean> {
    const most = Math.min(BATCH_RECORDS_MAX, Math.ceil(BATCH_BYTES_MAX / this.held.meanBytes));
    // A reader that itself removes records ends every batch early.
    let count = Math.min(most, this.taken === 0 ? Infinity : 4 * this.taken);
    this.taken = 0;
    for (; ; count = most) {
      const doubted = new Set<Strand>();
      this.#preparedAt = this.#changes();
      this.#batch = this.#nextSlots(count, doubted);
      if (doubted.size > 0) {
        this.#preparedAt = -1;
        await recheck(this.#context, [...doubted]);
        // Counted after the answer, which may take longer than the interval between two looks.
        for (const slot of this.#batch) this.#strandAt(slot).looksSeen = looksOf(this.#context);
        this.#batch = this.#batch.filter((slot) => this.held.offset(slot) >= this.#strandAt(slot).logStart);
        if (this.#batch.length === 0) continue;
      }
      if (this.#batch.length > limit) this.#batch.length = limit;
      this.slot = this.#batch[0] ?? this.held.end;
      return this.#batch.length > 0 && !this.#needsLoading(this.slot, this.#strandAt(this.slot));
    }
  }

  /** Its memory has probably reached the old generation, where only a full collection would free it. */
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

  /** Grows whenever a record of any stream may have gone. */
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

  /** Only the records themselves tell what a truncation or a key compaction has left. */
  #needsLoading(slot: number, { streamId, isTruncated }: Strand): boolean {
    if (isTruncated || this.#context.removals.truncations.hasChangedSince(streamId, this.#truncationsSeen)) return true;
    return this.#context.compactedRecords() !== this.#compactedSeen && this.held.hasKeyField(slot);
  }
}
