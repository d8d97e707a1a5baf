/**
 * Finds the lost positions of a window. They are the plan's *holes*, which the index already records as lost, and the
 * slots whose offsets lie below their stream's log start. The positions of expired tombstones are reported with them,
 * if the reader has loaded the expiry markers.
 */
import type { EarlierLosses } from './earlier-losses.ts';
import type { SlotEntries, Strand } from '../reading/strand.ts';
import type { WindowPlan } from '../reading/window-plan.ts';

/** Receives the lost positions [`from`, `to`), which may be an empty range. `isExpiry` marks an expired tombstone. */
export type Lose = (from: number, to: number, isExpiry?: boolean) => void;

export class WindowLosses {
  readonly #plan: WindowPlan;
  readonly #entries: SlotEntries;
  /** The first slot, and the first index in the plan's `holes`, that the reader has not passed. */
  #slot = 0;
  #hole = 0;
  /**
   * What was lost before the reader began, and so is not reported: positions below `end` whose offsets lie below their
   * strand's entry in `logStarts`, and the parts of holes below the position `holesTo`.
   */
  #earlier = { end: 0, logStarts: [] as number[], holesTo: 0 };

  constructor(plan: WindowPlan, entries: SlotEntries) {
    this.#plan = plan;
    this.#entries = entries;
  }

  /** The strands in which a tombstone may have expired. */
  get thinned(): Strand[] {
    return this.#plan.strands.filter(({ hasGaps }) => hasGaps);
  }

  /**
   * Excludes from the reports what was lost before the reader began. It must be called right after the window is
   * loaded.
   */
  async leaveOut(earlier: EarlierLosses, hasDelivered: boolean): Promise<void> {
    const { strands, holes } = this.#plan;
    const logStarts = strands.map((strand) => earlier.logStartOf(strand, hasDelivered));
    const holesTo = holes.length === 0 ? 0 : await earlier.unchangedTo(holes[1] as number);
    this.#earlier = { end: earlier.end, logStarts, holesTo };
  }

  /**
   * Calls `lose` for the lost positions between the slot of the previous call and `slot`. The reader has skipped them
   * all.
   */
  passTo(slot: number, lose: Lose): void {
    const { holes } = this.#plan;
    for (let at = this.#hole; at < holes.length && (holes[at] as number) <= slot; this.#hole = at += 3) {
      lose(Math.max(holes[at + 1] as number, this.#earlier.holesTo), holes[at + 2] as number);
    }
    while (this.#slot < slot) this.#passEntry(slot, lose);
    this.#slot = slot + 1;
  }

  #passEntry(endSlot: number, lose: Lose): void {
    const { strand, offset, count } = this.#entries.from(this.#slot);
    const { logStart, expired } = this.#plan.strands[strand] as Strand;
    const { end, logStarts } = this.#earlier;
    const passed = Math.min(count, endSlot - this.#slot);
    const position = this.#plan.positionOf(this.#slot);
    const lostEarlier = Math.max(0, Math.min((logStarts[strand] ?? 0) - offset, end - position));
    lose(position + lostEarlier, position + Math.min(passed, logStart - offset));
    for (const marked of expired) {
      const at = marked - offset;
      if (at >= 0 && at < passed && marked >= logStart) lose(position + at, position + at + 1, true);
    }
    this.#slot += passed;
  }
}
