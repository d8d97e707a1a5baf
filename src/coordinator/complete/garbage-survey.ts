/** What a collector must know of garbage that may wait for a long time, and so is too much to list in each round. */
import type { Coordinator, ObjectDescription } from '../coordinator.ts';
import { timeLeft } from '../object-deadline.ts';
import { nowOf } from './change-queries.ts';

export interface GarbageSurvey {
  /** The least `timeLeft` of garbage that was committed; `Infinity` without any under a deadline. */
  readonly timeLeft: number;
  /** Keys of the garbage that was never committed, and has waited for the age that was asked for. */
  readonly abandoned: readonly string[];
}

/** Ages are milliseconds since an object became garbage. */
export interface GarbageQueries {
  surveyGarbage(abandonedAge: number): Promise<GarbageSurvey>;
  /** As `objectsToDelete`, with `age` in place of the grace. */
  oldestGarbage(age: number, limit: number): Promise<string[]>;
}

/** The PostgreSQL coordinator answers without a listing. */
export function garbageQueriesOf(inner: Coordinator & Partial<GarbageQueries>): GarbageQueries {
  const list = (): Promise<ObjectDescription[]> => inner.listObjects({ state: 'deleting' });
  const keysFrom = async (garbage: readonly ObjectDescription[], age: number): Promise<string[]> => {
    const now = await nowOf(inner);
    const aged = garbage.filter(({ stateAt }) => now - stateAt >= age);
    return aged.sort((left, right) => left.stateAt - right.stateAt).map(({ key }) => key);
  };
  return {
    async surveyGarbage(abandonedAge) {
      if (inner.surveyGarbage !== undefined) return inner.surveyGarbage(abandonedAge);
      const { true: committed = [], false: others = [] } = Object.groupBy(await list(), (object) =>
        String(object.committedAt > 0),
      );
      return {
        timeLeft: committed.reduce((least, object) => Math.min(least, timeLeft(object)), Infinity),
        abandoned: await keysFrom(others, abandonedAge),
      };
    },
    oldestGarbage: async (age, limit) =>
      inner.oldestGarbage?.(age, limit) ?? (await keysFrom(await list(), age)).slice(0, limit),
  };
}
