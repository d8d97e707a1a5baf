/** The times that a stream may set for the compaction of its keys. */
import { invalid, shown } from '../errors/argument-checks.ts';
import { checkOptionNames } from '../errors/option-names.ts';

/** In milliseconds. They apply while the stream has `cleanup: 'compact'`. */
export interface KeyCompaction {
  /**
   * Until so long after its timestamp, a record is not dropped and replaces no other, even with `force`. It cannot be
   * combined with a `deletionDeadline`. A record from before 1973 counts from its segment's last rewrite. Default 0.
   */
  readonly minLag?: number;
  /** A record that has waited so long makes the stream due. At least `minLag`. Default the store's schedule alone. */
  readonly maxLag?: number;
  /** How long a tombstone stays after its first compaction. Default the store's `compaction.tombstoneRetention`. */
  readonly tombstoneRetention?: number;
}

/** In the order in which the manifest stores them. */
export const KEY_TIMES: readonly (keyof KeyCompaction)[] = ['minLag', 'maxLag', 'tombstoneRetention'];
const NAMES: ReadonlySet<string> = new Set(KEY_TIMES);

/** A copy with only what is set, or `undefined` if that is nothing. Throws `ERR_MILLRACE_INVALID_ARGUMENT`. */
export function checkKeyCompaction(
  given: KeyCompaction | null | undefined,
  deletionDeadline: number | undefined,
): KeyCompaction | undefined {
  if (given === undefined || given === null) return undefined;
  checkOptionNames(given, NAMES, 'stream', 'keyCompaction.');
  const times: Partial<Record<keyof KeyCompaction, number>> = {};
  for (const name of KEY_TIMES) {
    const time = given[name];
    if (time === undefined || (name === 'minLag' && time === 0)) continue;
    const least = name === 'maxLag' ? 1 : 0;
    if (!Number.isSafeInteger(time) || time < least) {
      throw invalid(`option keyCompaction.${name} must be an integer of at least ${least}, not ${shown(time)}`);
    }
    times[name] = time;
  }
  const { minLag = 0, maxLag = Infinity } = times;
  if (minLag > maxLag) throw invalid(`option keyCompaction.minLag (${minLag}) must be at most maxLag (${maxLag})`);
  if (minLag > 0 && deletionDeadline !== undefined) {
    throw invalid('option keyCompaction.minLag keeps replaced records, so the stream must not have a deletionDeadline');
  }
  return Object.keys(times).length === 0 ? undefined : times;
}

export function haveSameTimes(left: KeyCompaction | undefined, right: KeyCompaction | undefined): boolean {
  return left === right || KEY_TIMES.every((name) => left?.[name] === right?.[name]);
}
