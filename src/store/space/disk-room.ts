/** The room on the disk of a store with a directory: how much garbage may wait, and what compaction may borrow. */
import type { Room } from '../../compaction/plan/plan-share.ts';
import { graceOf } from '../../compaction/view/grace.ts';
import type { LocalCoordinator } from '../../coordinator/embedded-coordinator.ts';
import type { Job, JobPlan } from '../../coordinator/job.ts';
import type { Change } from '../../coordinator/ledger.ts';
import { isDiskFull } from '../../errors/write-failure.ts';
import { MIB } from '../../limits/limits.ts';
import type { ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { DIRECTORY_MODULE } from '../../object/own-modules.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { Settings } from '../config/options.ts';
import { ALLOWANCE_BYTES, Collector } from '../../deletion/garbage/collector.ts';
import type { OwnerGuard } from '../ownership/owner-guard.ts';
import type { StoreWriter } from '../writer/store-writer.ts';
import { ReserveSize } from './reserve-size.ts';
import type { Reserve } from './reserve.ts';

export interface DiskRoomParts {
  readonly environment: StoreEnvironment;
  readonly settings: Settings;
  readonly coordinator: LocalCoordinator;
  readonly objects: ObjectStore;
  readonly descriptor: ObjectStoreDescriptor;
  readonly guard: OwnerGuard | undefined;
  readonly reserve: Reserve | undefined;
}

/** Of a shared store, which keeps no reserve. */
export const UNLIMITED_ROOM: Room = {
  isFull: () => false,
  jobBytes: () => 0,
  awaitedBytes: async () => 0,
  previewJob: async () => undefined,
  lend: async () => undefined,
  adjustReserve: async () => undefined,
};

export class DiskRoom implements Room {
  readonly collector: Collector;
  readonly #parts: DiskRoomParts;
  /** Absent where the reserve could not make room for a segment. */
  readonly #size: ReserveSize | undefined;
  /** The flush of what was recovered comes before the reserve's growth. */
  #hasRecovered = false;
  #writer: StoreWriter | undefined;
  /** The changes of one batch share a look at the disk. */
  #prompting: Promise<void> | undefined;

  constructor(parts: DiskRoomParts) {
    this.#parts = parts;
    const { settings, coordinator, objects, guard } = parts;
    this.collector = settings.isGraceGiven
      ? new Collector(coordinator, objects, undefined, guard, graceOf(settings.compaction))
      : new Collector(coordinator, objects, () => this.#allowanceBytes(), guard);
    if (parts.reserve !== undefined && sharesDisk(parts, parts.reserve))
      this.#size = new ReserveSize(parts.reserve, parts.coordinator, parts.settings.growReserve);
  }

  /** The ledger's `onGarbage`. */
  async noteGarbage({ segment }: Change<unknown>): Promise<void> {
    if (segment !== undefined && this.#hasRecovered) await this.#size?.flushed(segment.bytes, segment.runs);
    await (this.#prompting ??= Promise.resolve().then(async () => {
      this.#prompting = undefined;
      const deletion = this.collector.prompt();
      // Whoever frees room on a disk that is nearly full has it on return.
      if (this.collector.isTight) await deletion;
    }));
  }

  /**
   * Takes the writer of a store that is being opened. Where room is short it waits for the flush of what was recovered:
   * one that does not fit takes the last byte for a moment, and a trim beside it would stop the manifest.
   */
  async follow(writer: StoreWriter): Promise<void> {
    this.#writer = writer;
    if (writer.flush.counters.waiting > 0 && this.#allowanceBytes() < ALLOWANCE_BYTES) {
      // A failure stops the writer, which tells whoever appends.
      await writer.flush.drain().catch(() => undefined);
      await this.collector.prompt();
    }
    this.#hasRecovered = true;
  }

  isFull(): boolean {
    const { descriptor, guard, reserve } = this.#parts;
    // A rewrite whose input must stay would use up the reserve and free nothing.
    if (guard?.doubt !== undefined) return false;
    if (descriptor.module !== DIRECTORY_MODULE || reserve === undefined) return false;
    return isDiskFull(this.#writer?.lane.failure) || reserve.isShortForJob();
  }

  jobBytes(): number {
    return this.#parts.reserve?.jobBytes() ?? 0;
  }

  async awaitedBytes(): Promise<number> {
    const { settings, coordinator } = this.#parts;
    return settings.isGraceGiven ? (await coordinator.stats()).deletingBytes : 0;
  }

  previewJob(plan: JobPlan): Promise<Job | undefined> {
    return this.#parts.coordinator.previewJob(plan);
  }

  async lend<T>(job: () => Promise<T>, bytes: number): Promise<T | undefined> {
    return this.#parts.reserve?.lendToJob(async () => {
      const result = await job();
      // What a failed job has written must go before the loan can be taken back.
      await this.collector.prompt();
      await this.#size?.shrink();
      return result;
    }, bytes);
  }

  async adjustReserve(stepBytes: number = Infinity): Promise<void> {
    const failure = this.#writer?.lane.failure;
    if (failure === undefined || failure.code === 'ERR_MILLRACE_CLOSED') return this.#size?.adjust(stepBytes);
    // The room of a store that has stopped is for the records in its WAL.
    if (isDiskFull(failure)) await this.#size?.shrink();
  }

  /** Remote objects take no room here, and a backup in another process cannot hold them open: they keep their grace. */
  #allowanceBytes(): number {
    const { environment, descriptor, reserve } = this.#parts;
    if (descriptor.module !== DIRECTORY_MODULE) return Infinity;
    if (isDiskFull(this.#writer?.lane.failure) || reserve?.isLentToJob === true || reserve?.isFull() === true) return 0;
    return Math.min(ALLOWANCE_BYTES, environment.freeBytes?.(String(descriptor.options['root'])) ?? Infinity);
  }
}

/** Another directory of objects is taken to be on the reserve's disk if it has the same free room. */
function sharesDisk({ environment, settings, descriptor }: DiskRoomParts, reserve: Reserve): boolean {
  if (descriptor.module !== DIRECTORY_MODULE) return false;
  if (settings.objects === undefined) return true;
  const freeBytes = environment.freeBytes?.(String(descriptor.options['root'])) ?? Infinity;
  return freeBytes === Infinity || Math.abs(freeBytes - reserve.freeBytes()) < MIB;
}
