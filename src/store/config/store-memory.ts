/** A store's part of the memory of the process: its shares of the budget, and its rings until they are used again. */
import { inSlices } from '../../base/slices.ts';
import { MIB } from '../../limits/limits.ts';
import type { SegmentAccess } from '../../read/segment-access.ts';
import { LaneWords } from '../../ring/lane-words.ts';
import { touchedBytes } from '../../ring/spare-rings.ts';
import type { LaneRing } from '../../wal/growing-file.ts';
import type { StoreEnvironment } from './environment.ts';
import type { Settings } from './options.ts';

/** However many lanes there are: a slot takes one whole block. */
const SLOT_BYTES_LEAST: number = MIB;

/** Is told among how many a part of the budget is divided. */
type Sharer = (count: number) => void;

const lanes = new Set<Sharer>();
const caches = new Set<Sharer>();

export class StoreMemory {
  readonly #settings: Settings;
  readonly #spares: StoreEnvironment['spareRings'];
  readonly #rings: LaneRing[] = [];
  readonly #atClose: (() => void)[] = [];
  #borrowers = 0;

  constructor(environment: StoreEnvironment, settings: Settings) {
    const { spareRings } = environment;
    this.#settings = settings;
    this.#spares = spareRings;
    if (spareRings !== undefined && !settings.readOnly) this.#atClose.push(spareRings.hold());
  }

  /** An upper bound of what its lanes have used. */
  get ringBytes(): number {
    return this.#rings.reduce((sum, { ring, geometry }) => sum + touchedBytes(ring, geometry), 0);
  }

  /** `isSlotSizeGiven`: by an option, which wins over the budget. */
  addLane({ ring, geometry }: LaneRing, isSlotSizeGiven: boolean): void {
    this.#rings.push({ ring, geometry });
    const { objects, diskless, geometry: given } = this.#settings;
    // A given number of slots says how much of an outage the WAL is to hold.
    if (isSlotSizeGiven || (objects !== undefined && diskless === undefined && given.slots !== undefined)) return;
    const words = new LaneWords(ring);
    this.#share(lanes, (count) => {
      const bytes = Math.max(SLOT_BYTES_LEAST, this.#ringShare(count) / geometry.slots);
      words.publishBudgetLimit(bytes < (diskless ?? geometry).slotBytes ? bytes : 0);
    });
  }

  addCache(segments: SegmentAccess): void {
    const { memory, cacheBytes, isCacheGiven } = this.#settings;
    if (!isCacheGiven) this.#share(caches, (count) => segments.scaleCache(memory.cacheBytes / count / cacheBytes));
  }

  /** For work that looks at the rings and may outlast the store. They are not used again if it does. */
  async lend<T>(work: () => Promise<T>): Promise<T> {
    this.#borrowers += 1;
    try {
      return await work();
    } finally {
      this.#borrowers -= 1;
    }
  }

  /** No thread may read or write the ring again. */
  async giveBack({ ring, geometry }: LaneRing): Promise<void> {
    if (this.#spares !== undefined) await inSlices(this.#spares.giveBack(ring, geometry));
  }

  /** `unused`: as for `giveBack`. */
  async close(unused: readonly LaneRing[] = []): Promise<void> {
    for (const end of this.#atClose.splice(0)) end();
    if (this.#borrowers === 0) for (const lane of unused) await this.giveBack(lane);
  }

  #ringShare(count: number): number {
    const { memory, replica, diskless } = this.#settings;
    // A replica copies the unflushed records for each point.
    const copies = replica !== undefined && diskless === undefined ? 2 : 1;
    return memory.ringBytes / copies / count;
  }

  #share(sharers: Set<Sharer>, sharer: Sharer): void {
    if (this.#settings.memory.budgetBytes === Infinity) return;
    const divide = (): void => sharers.forEach((each) => each(sharers.size));
    sharers.add(sharer);
    divide();
    this.#atClose.push(() => sharers.delete(sharer) && divide());
  }
}
