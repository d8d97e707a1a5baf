/** Ties a store's collector to the changes that make garbage, and to the room on its disk. */
import type { Room } from '../../compaction/plan/plan-share.ts';
import type { CompleteCoordinator } from '../../coordinator/complete/complete-coordinator.ts';
import type { Coordinator, ObjectCommit } from '../../coordinator/coordinator.ts';
import { isInlineKey } from '../../coordinator/object-key.ts';
import { isDiskFull } from '../../errors/write-failure.ts';
import { isReservationEnded } from '../../flush/scheduler.ts';
import { MIB } from '../../limits/limits.ts';
import type { ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { DIRECTORY_MODULE } from '../../object/own-modules.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import { keepsDumps, type Settings } from '../config/options.ts';
import { intercepted, type Interceptors } from './intercepted.ts';
import type { Reserve } from './reserve.ts';
import { ReserveSize } from './reserve-size.ts';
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

type Flushed = Pick<ObjectCommit, 'key' | 'bytes' | 'runs'>;

export class GarbageWatch implements Room {
  readonly collector: Collector;
  readonly #parts: GarbageWatchParts;
  /** Absent where the reserve could not make room for a segment. */
  readonly #size: ReserveSize | undefined;
  /** The flush of what was recovered comes before the reserve's growth. */
  #hasRecovered = false;
  #writer: StoreWriter | undefined;

  constructor(parts: GarbageWatchParts) {
    this.#parts = parts;
    const allowanceBytes = parts.settings.isGraceGiven ? undefined : (): number => this.#allowanceBytes();
    this.collector = new Collector(
      parts.coordinator,
      parts.objects,
      allowanceBytes,
      parts.guard,
      keepsDumps(parts.settings),
    );
    if (parts.reserve !== undefined && sharesDisk(parts, parts.reserve))
      this.#size = new ReserveSize(parts.reserve, parts.coordinator, parts.settings.growReserve);
  }

  /** The coordinator through which the store makes its changes. */
  watched<Inner extends Coordinator>(inner: Inner): Inner {
    const { collector } = this;
    const isAlone = this.#parts.settings.coordinator === undefined;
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
    const committing = <T>(call: () => Promise<T>, commit: Flushed): Promise<T> =>
      // Asking a service for its totals at every commit is too much: there the rounds do.
      (isAlone ? prompting(() => this.#commit(call, commit)) : call()).catch(async (error: unknown) => {
        // Its key may have been collected before the object was written.
        if (isReservationEnded(error) && !isInlineKey(commit.key))
          await this.#parts.objects.delete([commit.key]).catch(() => []);
        throw error;
      });
    return intercepted(inner, {
      trim: prompting,
      trimUnflushed: prompting,
      deleteStream: prompting,
      deleteEmptied: prompting,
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
      ...this.#deadlineInterceptors(inner),
    });
  }

  /** Tells the collector of deletion deadlines, and refuses those that the store could not keep. */
  #deadlineInterceptors(inner: Coordinator): Interceptors {
    const { collector } = this;
    const { guard, settings } = this.#parts;
    const create: NonNullable<Interceptors['createStream']> = async (call, name, { deletionDeadline }) => {
      const refusal =
        deletionDeadline !== undefined && guard?.doubt !== undefined ? await guard.deadlineRefusal() : undefined;
      if (refusal !== undefined && (await inner.findStream(name)) === undefined) throw refusal;
      const answer = await call();
      collector.heed(answer.stream.config);
      return answer;
    };
    return {
      createStream: (call, name, config) =>
        config.deletionDeadline === undefined && settings.coordinator === undefined
          ? call()
          : create(call, name, config),
      configureStream: async (_, streamId, change) => {
        const refusal = guard?.doubt === undefined ? undefined : await guard.deadlineRefusal();
        const stream = await inner.configureStream(streamId, (before) => {
          const after = change(before);
          const isShorter = (after.deletionDeadline ?? Infinity) < (before.deletionDeadline ?? Infinity);
          if (isShorter && refusal !== undefined) throw refusal;
          return after;
        });
        collector.heed(stream.config);
        return stream;
      },
    };
  }

  /**
   * Takes the writer of a store that is being opened. Where room is short it waits for the flush of what was recovered:
   * one that does not fit takes the last byte for a moment, and a trim beside it would stop the manifest.
   */
  async follow(writer: StoreWriter): Promise<void> {
    this.#writer = writer;
    if (writer.flush.counters.waiting > 0 && this.#isTight()) {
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
    return settings.isGraceGiven || keepsDumps(settings) ? (await coordinator.stats()).deletingBytes : 0;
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

  async #commit<T>(call: () => Promise<T>, { bytes, runs }: Flushed): Promise<T> {
    this.#parts.reserve?.noteFlush(bytes);
    const answer = await call();
    if (this.#hasRecovered) await this.#size?.flushed(bytes, runs.length);
    return answer;
  }

  #isTight(): boolean {
    return this.#allowanceBytes() < ALLOWANCE_BYTES;
  }

  /** Remote objects take no room here, and a backup in another process cannot hold them open: they keep their grace. */
  #allowanceBytes(): number {
    const { environment, descriptor, reserve, settings } = this.#parts;
    if (descriptor.module !== DIRECTORY_MODULE || keepsDumps(settings)) return Infinity;
    if (isDiskFull(this.#writer?.lane.failure) || reserve?.isLentToJob === true || reserve?.isFull() === true) return 0;
    return Math.min(ALLOWANCE_BYTES, environment.freeBytes?.(String(descriptor.options['root'])) ?? Infinity);
  }
}

/** Another directory of objects is taken to be on the reserve's disk if it has the same free room. */
function sharesDisk({ environment, settings, descriptor }: GarbageWatchParts, reserve: Reserve): boolean {
  if (descriptor.module !== DIRECTORY_MODULE) return false;
  if (settings.objects === undefined) return true;
  const freeBytes = environment.freeBytes?.(String(descriptor.options['root'])) ?? Infinity;
  return freeBytes === Infinity || Math.abs(freeBytes - reserve.freeBytes()) < MIB;
}
