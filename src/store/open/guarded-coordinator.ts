/** The five calls of a writer that concern which objects it can delete. All others reach the coordinator directly. */
import type { Coordinator } from '../../coordinator/coordinator.ts';
import { isInlineKey } from '../../coordinator/object-key.ts';
import { isReservationEnded } from '../../flush/scheduler.ts';
import type { Collector } from '../../deletion/garbage/collector.ts';
import type { OpenedObjects } from './open-objects.ts';

/** `isShared`: another process may have given a stream its deletion deadline. */
export function guardedCoordinator<Inner extends Coordinator>(
  inner: Inner,
  { objects, guard }: OpenedObjects,
  collector: Collector,
  isShared: boolean,
): Inner {
  const removeLate = async (key: string, error: unknown): Promise<never> => {
    // Its key may have been collected before the object was written.
    if (isReservationEnded(error) && !isInlineKey(key)) await objects.delete([key]).catch(() => []);
    throw error;
  };
  // The collector hears of each deletion deadline, and one that the store could not keep is refused.
  const create: Coordinator['createStream'] = async (name, config) => {
    const hasDeadline = config.deletionDeadline !== undefined;
    const refusal = hasDeadline && guard?.doubt !== undefined ? await guard.deadlineRefusal() : undefined;
    if (refusal !== undefined && (await inner.findStream(name)) === undefined) throw refusal;
    const answer = await inner.createStream(name, config);
    collector.heed(answer.stream.config);
    return answer;
  };
  const guarded: Partial<Coordinator> = {
    createStream: (name, config) =>
      config.deletionDeadline === undefined && !isShared ? inner.createStream(name, config) : create(name, config),
    async configureStream(streamId, change) {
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
    async reserveObjects(count) {
      if (collector.isTight) await collector.prompt();
      return guard?.reserve(() => inner.reserveObjects(count)) ?? inner.reserveObjects(count);
    },
    commitObject: (commit) => inner.commitObject(commit).catch((error: unknown) => removeLate(commit.key, error)),
    commitBatches: (commit) => inner.commitBatches(commit).catch((error: unknown) => removeLate(commit.key, error)),
  };
  return { ...inner, ...guarded };
}
