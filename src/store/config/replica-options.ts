/** The option `replica` of `open`. */
import { checkComponent, flag, invalid, isDirectoryPath, whole } from '../../errors/argument-checks.ts';
import { checkOptionNames } from '../../errors/option-names.ts';
import type { ObjectStoreComponent } from '../../object/object-store.ts';
import { checkLimitUnit } from '../../units/seconds.ts';
import { type DurationInput, type PathInput, toMilliseconds } from '../../units/values.ts';
import { toDirectory } from './directory-option.ts';

/** A continuous backup. See `docs/guides/backup.md#replicas`. */
export interface ReplicaOptions {
  /** A directory, or an object store such as `s3({ bucket, prefix })`, that nothing else uses. */
  readonly target: PathInput | ObjectStoreComponent;
  /** The time between two points while the store changes. Default 10 s. */
  readonly interval?: DurationInput;
  /** How far into the past a restore can reach, or `Infinity`. The latest point stays. Default a day. */
  readonly retain?: DurationInput;
  /**
   * Restores the latest point if `dir` holds no store, or is behind the target. With false, `open` rejects instead.
   * Either way, a missing store opens only if the target answers. Default true.
   */
  readonly restoreIfMissing?: boolean;
  /**
   * How long `open` waits while another writer's points still arrive, or `Infinity`. It then rejects with
   * `ERR_MILLRACE_LOCKED`. Default 60 s.
   */
  readonly wait?: DurationInput;
  /** Ends that wait, with `ERR_MILLRACE_ABORTED`. */
  readonly signal?: AbortSignal;
  /**
   * The first change waits while the target is answering, and goes on with a warning after so long without an answer.
   * With `Infinity`, it waits until the target confirms that the store is not behind. By default, it goes on after 5 s
   * without an answer, or after a failed attempt.
   */
  readonly claimTimeout?: DurationInput;
}

export interface ReplicaSettings {
  readonly target: string | ObjectStoreComponent;
  readonly interval: number;
  readonly retain: number;
  readonly restoreIfMissing: boolean;
  readonly wait: number;
  readonly signal?: AbortSignal;
  readonly claimTimeout?: number;
}

const OPTION_NAMES = new Set(['target', 'interval', 'retain', 'restoreIfMissing', 'wait', 'signal', 'claimTimeout']);
const INTERVAL_DEFAULT = 10_000;
const RETAIN_DEFAULT = 86_400_000;
const WAIT_DEFAULT = 60_000;
export const TIMER_MAX: number = 2 ** 31 - 1;

export function replicaSettings(given: ReplicaOptions): ReplicaSettings {
  if (typeof given !== 'object' || given === null || 'open' in given)
    throw invalid('option replica must be an object with a target');
  checkOptionNames(given, OPTION_NAMES, 'open', 'replica.');
  const { signal, claimTimeout, restoreIfMissing = true } = given;
  const target = toDirectory('option replica.target', given.target);
  if (signal !== undefined && typeof (signal as Partial<AbortSignal> | null)?.aborted !== 'boolean')
    throw invalid('option replica.signal must be an AbortSignal');
  if (!isDirectoryPath(target))
    checkComponent(
      'option replica.target must be a directory path or file URL, `s3(...)`, or a custom `{ descriptor, open }`',
      target,
    );
  checkLimitUnit('replica.retain', given.retain);
  return {
    target,
    interval: whole(
      'replica.interval',
      toMilliseconds('replica.interval', given.interval),
      INTERVAL_DEFAULT,
      1,
      TIMER_MAX,
    ),
    retain: duration('replica.retain', given.retain, RETAIN_DEFAULT),
    restoreIfMissing: flag('replica.restoreIfMissing', restoreIfMissing),
    wait: duration('replica.wait', given.wait, WAIT_DEFAULT),
    ...(signal && { signal }),
    ...(claimTimeout !== undefined && { claimTimeout: duration('replica.claimTimeout', claimTimeout, 0, TIMER_MAX) }),
  };
}

export function duration(
  name: string,
  given: DurationInput | undefined,
  usual: number,
  max: number = Number.MAX_SAFE_INTEGER,
): number {
  return given === Infinity ? Infinity : whole(name, toMilliseconds(name, given), usual, 0, max);
}
