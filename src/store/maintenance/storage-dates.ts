/**
 * Proves how long records have been stored, for those whose timestamps lie in the future and so tell nothing.
 *
 * The commit time of a segment is proof, but every rewrite renews it. So a stream that waits for proof gets a **date
 * marker** among the coordinator's consumer offsets, which says that its records up to that offset were stored by the
 * time in its reference. It shares the prefix of eviction markers, which listings of consumers leave out.
 */
import type { Clock } from '../../base/clock.ts';
import type { Coordinator } from '../../coordinator/coordinator.ts';

/** A time further ahead than this tells nothing about age. */
export const FUTURE_MAX: number = 24 * 3_600_000;
const MARKER_PREFIX = '\u0001@';

interface DateMarker {
  readonly reference: string;
  readonly time: number;
  /** A truncation gives the offsets to other records. */
  readonly epoch: number;
  readonly offset: number;
}

/** The records of a stream below `endOffset`. */
export interface StoredPrefix {
  readonly endOffset: number;
  readonly epoch: number;
  /** The segment with the last of them. */
  readonly objectKey: string;
}

/** For one look at one stream. */
export class StorageDates {
  readonly #coordinator: Coordinator;
  readonly #streamId: number;
  #markers: DateMarker[] | undefined;
  #unproven: StoredPrefix | undefined;
  /** Of the segment that was last asked about. */
  #commit: { readonly objectKey: string; readonly time: number } | undefined;

  constructor(coordinator: Coordinator, streamId: number) {
    this.#coordinator = coordinator;
    this.#streamId = streamId;
  }

  /** Whether the records were certainly stored before `time`. */
  async isStoredBefore(prefix: StoredPrefix, time: number): Promise<boolean> {
    this.#markers ??= await this.#readMarkers();
    if (this.#markers.some((marker) => marker.time < time && covers(marker, prefix))) return true;
    if ((await this.#committedAt(prefix.objectKey)) < time) return true;
    this.#unproven = prefix;
    return false;
  }

  /** Ends the look. Leaves one marker if proof was missing, and none otherwise. */
  async settle(clock: Clock): Promise<void> {
    const unproven = this.#unproven;
    const markers = this.#markers ?? [];
    const changes = new Map<string, number | undefined>(markers.map(({ reference }) => [reference, undefined]));
    if (unproven !== undefined) {
      const kept = markers.find((marker) => covers(marker, unproven) && marker.time <= clock.now() + FUTURE_MAX);
      if (kept === undefined) {
        const { nextOffset } = await this.#coordinator.streamTotals(this.#streamId);
        changes.set(`${MARKER_PREFIX}${Math.ceil(clock.now())}/${unproven.epoch}`, nextOffset - 1);
      } else {
        changes.delete(kept.reference);
      }
    }
    if (changes.size > 0) await this.#coordinator.storeOffsets(this.#streamId, changes);
  }

  /** `Infinity` for a segment that was replaced meanwhile. */
  async #committedAt(objectKey: string): Promise<number> {
    if (this.#commit?.objectKey !== objectKey) {
      const [object] = await this.#coordinator.listObjects({ after: objectKey.slice(0, -1), limit: 1 });
      this.#commit = { objectKey, time: object?.key === objectKey ? object.committedAt : Infinity };
    }
    return this.#commit.time;
  }

  async #readMarkers(): Promise<DateMarker[]> {
    const { offsets } = await this.#coordinator.trackedOffsets(this.#streamId);
    return [...offsets].flatMap(([reference, offset]) => {
      if (!reference.startsWith(MARKER_PREFIX)) return [];
      const [time = NaN, epoch = NaN] = reference.slice(MARKER_PREFIX.length).split('/').map(Number);
      return [{ reference, time, epoch, offset }];
    });
  }
}

function covers({ epoch, offset }: DateMarker, prefix: StoredPrefix): boolean {
  return epoch === prefix.epoch && offset >= prefix.endOffset - 1;
}
