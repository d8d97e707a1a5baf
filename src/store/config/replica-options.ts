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
   * If `dir` holds no store, restores the latest point into it and takes the target over. `open` then rejects unless
   * the target answers. Default false.
   */
  readonly restoreIfMissing?: boolean;
}

export type ReplicaSettings = Required<ReplicaOptions>;

const OPTION_NAMES = new Set(['target', 'interval', 'retain', 'restoreIfMissing']);
const INTERVAL_DEFAULT = 10_000;
const RETAIN_DEFAULT = 86_400_000;

export function replicaSettings(given: ReplicaOptions): ReplicaSettings {
  if (typeof given !== 'object' || given === null || 'open' in given)
    throw invalid('option replica must be an object with a target');
  checkOptionNames(given, OPTION_NAMES, 'open', 'replica.');
  const { target } = given;
  if (!isDirectoryPath(target))
    checkComponent(
      'option replica.target must be a directory path (not a URL), `s3(...)`, or a custom `{ descriptor, open }`',
      target,
    );
  return {
    target,
    interval: whole('replica.interval', given.interval, INTERVAL_DEFAULT, 1, 2 ** 31 - 1),
    retain:
      given.retain === Infinity
        ? Infinity
        : whole('replica.retain', given.retain, RETAIN_DEFAULT, 0, Number.MAX_SAFE_INTEGER),
    restoreIfMissing: flag('replica.restoreIfMissing', given.restoreIfMissing),
  };
}
