/**
 * Sizes the reserve by the store. When most of a store is dead, so is most of one of its segments, so the room to
 * rewrite half of any segment gives a full disk its first step.
 */
import { alignUp } from '../../base/bytes.ts';
import type { ObjectCoordinator, ObjectDescription, StatusCoordinator } from '../../coordinator/coordinator.ts';
import { MIB } from '../../limits/limits.ts';
import { RESERVE_BYTES } from '../directory/reserve-file.ts';
import type { Reserve } from './reserve.ts';

/** With this much free, the reserve grows only during housekeeping, and only to a share of the store. */
const ROOMY_BYTES: number = 1024 * MIB;
const ROOMY_SHARE: number = 1 / 8;
/** What a run takes in a segment and in the manifest, however few bytes its records have. */
const RUN_BYTES = 256;
/** Growth leaves room for the next flush, and as much again up to this. */
const SPARE_BYTES_MAX: number = 16 * MIB;

type Sized = Pick<ObjectDescription, 'bytes' | 'liveRuns' | 'generation'>;

export class ReserveSize {
  readonly #reserve: Reserve;
  readonly #coordinator: ObjectCoordinator & StatusCoordinator;
  readonly #grows: boolean;
  #wantedBytes = RESERVE_BYTES;
  /** The largest flushed segment. */
  #flushBytes = MIB;
  /** The size of the store when its objects were last listed. */
  #listedBytes = 0;

  /** `grows`: the option `growReserve`. */
  constructor(reserve: Reserve, coordinator: ObjectCoordinator & StatusCoordinator, grows: boolean) {
    this.#grows = grows;
    this.#reserve = reserve;
    this.#coordinator = coordinator;
  }

  /** After a flush: a small disk may be full before the next housekeeping. */
  async flushed(bytes: number, liveRuns: number): Promise<void> {
    this.#count({ bytes, liveRuns, generation: 0 });
    if (this.#wantedBytes > RESERVE_BYTES && !this.#isRoomy()) await this.#grow(this.#wantedBytes);
  }

  /** Gives back what the store no longer needs. */
  async shrink(): Promise<void> {
    const { committedBytes } = await this.#coordinator.stats();
    if (committedBytes !== this.#listedBytes) {
      const objects = await this.#coordinator.listObjects({ state: 'committed' });
      this.#listedBytes = committedBytes;
      this.#wantedBytes = RESERVE_BYTES;
      for (const object of objects) this.#count(object);
    }
    await this.#reserve.shrinkTo(this.#wantedBytes);
  }

  /** Follows the store both ways. On a roomy disk it adds at most `stepBytes`. */
  async adjust(stepBytes: number): Promise<void> {
    await this.shrink();
    const share = Math.floor((this.#listedBytes * ROOMY_SHARE) / MIB) * MIB;
    const most = this.#isRoomy() ? Math.min(share, this.#reserve.bytes + stepBytes) : Infinity;
    await this.#grow(Math.min(this.#wantedBytes, most));
  }

  async #grow(bytes: number): Promise<void> {
    await this.#reserve.growTo(bytes, this.#flushBytes + Math.min(this.#flushBytes, SPARE_BYTES_MAX));
  }

  #isRoomy(): boolean {
    return this.#reserve.freeBytes() >= ROOMY_BYTES;
  }

  #count({ bytes, liveRuns, generation }: Sized): void {
    if (!this.#grows) return;
    // A rewrite that needs more than the segment's size frees nothing.
    const rewriteBytes = Math.min(bytes, bytes / 2 + liveRuns * RUN_BYTES);
    this.#wantedBytes = Math.max(this.#wantedBytes, alignUp(Math.ceil(rewriteBytes) + RESERVE_BYTES / 2, MIB));
    if (generation === 0) this.#flushBytes = Math.max(this.#flushBytes, bytes);
  }
}
