/** The option `replica` of `open`. */
import { checkComponent, flag, invalid, isDirectoryPath, whole } from '../../errors/argument-checks.ts';
import { checkOptionNames } from '../../errors/option-names.ts';
import type { ObjectStoreComponent } from '../../object/object-store.ts';

/** A continuous backup. See `docs/reference/replica.md`. */
export interface ReplicaOptions {
  /** A directory, or an object store such as `s3({ bucket, prefix })`, that nothing else uses. */
  readonly target: string | ObjectStoreComponent;
  /** Milliseconds between two points while the store changes. Default 10,000. */
  readonly interval?: number;
  /** Milliseconds into the past that a restore can reach, or `Infinity`. The latest point stays. Default a day. */
  readonly retain?: number;
  /**
   * If `dir` holds no store, restores the latest point into it; `open` then rejects unless the target answers. A
   * directory that is behind the target catches up. The first change takes the target over, and the store stops when
   * another one does. Default false.
   */
  readonly restoreIfMissing?: boolean;
  /**
   * With `restoreIfMissing`: milliseconds that `open` waits while another writer's points still arrive, or `Infinity`.
   * It then rejects with `ERR_MILLRACE_LOCKED`. Default 60,000.
   */
  readonly wait?: number;
  /** Ends that wait, with `ERR_MILLRACE_ABORTED`. */
  readonly signal?: AbortSignal;
  /**
   * With `restoreIfMissing`: the first change waits while the target is answering, and goes on with a warning after so
   * many milliseconds without an answer. With `Infinity`, it waits until the target confirms that the store is not
   * behind. By default, it goes on after 5,000 or a failed attempt, and answers do not extend that for a store that has
   * found itself up to date on its own disk.
   */
  readonly claimTimeout?: number;
}

export type ReplicaSettings = Required<Omit<ReplicaOptions, 'signal' | 'claimTimeout'>> & ReplicaOptions;

const OPTION_NAMES = new Set(['target', 'interval', 'retain', 'restoreIfMissing', 'wait', 'signal', 'claimTimeout']);
const INTERVAL_DEFAULT = 10_000;
const RETAIN_DEFAULT = 86_400_000;
const WAIT_DEFAULT = 60_000;
export const TIMER_MAX: number = 2 ** 31 - 1;

export function replicaSettings(given: ReplicaOptions): ReplicaSettings {
  if (typeof given !== 'object' || given === null || 'open' in given)
    throw invalid('option replica must be an object with a target');
  checkOptionNames(given, OPTION_NAMES, 'open', 'replica.');
  const { target, signal, claimTimeout } = given;
  if (claimTimeout !== undefined && given.restoreIfMissing !== true)
    throw invalid('option replica.claimTimeout requires replica.restoreIfMissing');
  if (signal !== undefined && typeof (signal as Partial<AbortSignal> | null)?.aborted !== 'boolean')
    throw invalid('option replica.signal must be an AbortSignal');
  if (!isDirectoryPath(target))
    checkComponent(
      'option replica.target must be a directory path (not a URL), `s3(...)`, or a custom `{ descriptor, open }`',
      target,
    );
  return {
    target,
    interval: whole('replica.interval', given.interval, INTERVAL_DEFAULT, 1, TIMER_MAX),
    retain: duration('replica.retain', given.retain, RETAIN_DEFAULT),
    restoreIfMissing: flag('replica.restoreIfMissing', given.restoreIfMissing),
    wait: duration('replica.wait', given.wait, WAIT_DEFAULT),
    ...(signal && { signal }),
    ...(claimTimeout !== undefined && { claimTimeout: duration('replica.claimTimeout', claimTimeout, 0, TIMER_MAX) }),
  };
}

export function duration(
  name: string,
  given: number | undefined,
  usual: number,
  max: number = Number.MAX_SAFE_INTEGER,
): number {
  return given === Infinity ? Infinity : whole(name, given, usual, 0, max);
}
