/** Ties a store's collector to the changes that make garbage, and to the room on its disk. */
import type { Room } from '../../compaction/plan-share.ts';
import type { CompleteCoordinator } from '../../coordinator/complete/complete-coordinator.ts';
import type { Coordinator } from '../../coordinator/coordinator.ts';
import { isDiskFull } from '../../errors/write-failure.ts';
import { isReservationEnded } from '../../flush/scheduler.ts';
import type { ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { DIRECTORY_MODULE } from '../../object/own-modules.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { Settings } from '../config/options.ts';
import { intercepted } from './intercepted.ts';
import { JOB_OUTPUT_BYTES, type Reserve } from './reserve.ts';
import { ALLOWANCE_BYTES, Collector } from '../maintenance/collector.ts';
import type { StoreWriter } from '../writer/store-writer.ts';
import type { OwnerGuard } from '../ownership/owner-guard.ts';

export interface GarbageWatchParts {
  readonly environment: StoreEnvironment;
  readonly settings: Settings;
  readonly coordinator: CompleteCoordinator;
  readonly objects: ObjectStore;
  readonly guard: OwnerGuard | undefined;
  readonly descriptor: ObjectStoreDescriptor;
  readonly reserve: Reserve | undefined;
}

export class GarbageWatch implements Room {
  readonly outputBytes: number = JOB_OUTPUT_BYTES;
  readonly collector: Collector;
  readonly #parts: GarbageWatchParts;
  #writer: StoreWriter | undefined;

  constructor(parts: GarbageWatchParts) {
    this.#parts = parts;
    const allowanceBytes = parts.settings.isGraceGiven ? undefined : (): number => this.#allowanceBytes();
    this.collector = new Collector(parts.coordinator, parts.objects, allowanceBytes, parts.guard);
  }

  /** The coordinator through which the store makes its changes. */
  watched<Inner extends Coordinator>(inner: Inner): Inner {
    const { collector } = this;
    const prompt = async (): Promise<void> => {
      const deletion = collector.prompt();
      // Whoever frees room on a disk that is nearly full has it on return.
      if (this.#isTight()) await deletion;
    };
    const prompting = async <T>(change: () => Promise<T>): Promise<T> => {
      const answer = await change();
      await prompt();
      return answer;
    };
    const committing = <T>(call: () => Promise<T>, { key }: { readonly key: string }): Promise<T> =>
      // Asking a service for its totals at every commit is too much: there the rounds do.
      (this.#parts.settings.coordinator === undefined ? prompting(call) : call()).catch(async (error: unknown) => {
        // Its key may have been collected before the object was written.
        if (isReservationEnded(error)) await this.#parts.objects.delete([key]).catch(() => []);
        throw error;
      });
    return intercepted(inner, {
      trim: prompting,
      trimUnflushed: prompting,
      deleteStream: prompting,
      commitJob: prompting,
      enforceRetention: async (call) => {
        const result = await call();
        if (result.streams.length > 0) await prompt();
        return result;
      },
      commitObject: committing,
      commitBatches: committing,
      reserveObjects: async (call) => {
        if (this.#isTight()) await collector.prompt();
        return this.#parts.guard?.reserve(call) ?? call();
      },
      createStream: async (call) => {
        const answer = await call();
        collector.heed(answer.stream.config);
        return answer;
      },
      configureStream: async (call) => {
        const stream = await call();
        collector.heed(stream.config);
        return stream;
      },
    });
  }

  /**
   * Takes the writer of a store that is being opened. Where room is short it waits for the flush of what was recovered:
   * one that does not fit takes the last byte for a moment, and a trim beside it would stop the manifest.
   */
  async follow(writer: StoreWriter): Promise<void> {
    this.#writer = writer;
    if (writer.flush.counters.waiting === 0 || !this.#isTight()) return;
    // A failure stops the writer, which tells whoever appends.
    await writer.flush.drain().catch(() => undefined);
    await this.collector.prompt();
  }

  isFull(): boolean {
    const { descriptor, guard, reserve } = this.#parts;
    // A rewrite whose input must stay would use up the reserve and free nothing.
    if (guard?.doubt !== undefined) return false;
    if (descriptor.module !== DIRECTORY_MODULE || reserve === undefined) return false;
    return isDiskFull(this.#writer?.lane.failure) || reserve.isShortForJob();
  }

  /** Whether that many bytes of segments can be flushed without freeing room first. */
  canFlush(bytes: number): boolean {
    const { environment, descriptor } = this.#parts;
    if (descriptor.module !== DIRECTORY_MODULE) return true;
    return (environment.freeBytes?.(String(descriptor.options['root'])) ?? Infinity) >= bytes;
  }

  async lend<T>(job: () => Promise<T>): Promise<T | undefined> {
    return this.#parts.reserve?.lendToJob(job);
  }

  #isTight(): boolean {
    return this.#allowanceBytes() < ALLOWANCE_BYTES;
  }

  /** Remote objects take no room here, and a backup in another process cannot hold them open: they keep their grace. */
  #allowanceBytes(): number {
    const { environment, descriptor, reserve } = this.#parts;
    if (descriptor.module !== DIRECTORY_MODULE) return Infinity;
    if (isDiskFull(this.#writer?.lane.failure) || reserve?.isFull() === true) return 0;
    return Math.min(ALLOWANCE_BYTES, environment.freeBytes?.(String(descriptor.options['root'])) ?? Infinity);
  }
}
