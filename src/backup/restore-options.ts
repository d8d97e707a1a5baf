/** The options of a restore, and their checks. */
import { resolve } from 'node:path';
import { describeDirectory } from '../object/directory-object-store.ts';
import type { CopyOptions } from './target/copier.ts';
import type { CoordinatorComponent } from '../coordinator/component.ts';
import { canImport } from '../coordinator/state-import.ts';
import { checkComponent, checkProgress, flag, invalid, isDirectoryPath, optional } from '../errors/argument-checks.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { checkOptionNames, copyOptions } from '../errors/option-names.ts';
import type { ObjectStoreComponent } from '../object/object-store.ts';
import { OBJECTS_EXPECTED } from '../store/config/options.ts';
import { refuseInside } from '../store/directory/refuse-inside.ts';
import { type PathInput, type TimeInput, timestampOf } from '../units/values.ts';
import { toDirectory } from '../store/config/directory-option.ts';
import type { BackupDescription } from './backup.ts';
import type { SharedRestore } from './restore-shared.ts';

/** What is restored, and where to. */
export interface RestoreOptions extends CopyOptions {
  /** Directory of the new store: missing, empty, or left by a restore that was cut short. */
  readonly dir: PathInput;
  /** Where its segments go; an object store that holds none. Default: its directory. */
  readonly objects?: ObjectStoreComponent | PathInput;
  /** Which backup. Default the latest. */
  readonly backup?: number;
  /** Instead of `backup`: the last one up to this time. */
  readonly at?: TimeInput;
  /**
   * Keep the id of the store that was backed up, for a store that is moved: backups go on in the same target. Only when
   * the original is never opened again. Default false: a store of its own.
   */
  readonly sameStore?: boolean;
}

/** What is restored as a shared store, and where to. */
export interface SharedRestoreOptions extends Omit<RestoreOptions, 'dir' | 'objects'> {
  /** `postgres(...)`, with a schema that is missing, empty, or left by a restore that was cut short. */
  readonly coordinator: CoordinatorComponent;
  /** Where the segments go; an object store or a directory that holds none. */
  readonly objects: ObjectStoreComponent | PathInput;
}

/** What was restored. */
export interface RestoreReport extends BackupDescription {
  /** Of the new store: 32 hexadecimal digits. `storeId` is that of the store that was backed up. */
  readonly newStoreId: string;
}

/** The options of the copying, once a file URL has become a path. */
export interface RestoreCopying extends CopyOptions {
  readonly objects?: ObjectStoreComponent | string | undefined;
}

export interface RestoreRequest {
  readonly given: RestoreCopying;
  readonly home: string | Pick<SharedRestore, 'coordinator' | 'objects'>;
  readonly backup: number | undefined;
  readonly at: number | undefined;
  readonly sameStore: boolean;
}

const OPTION_NAMES = new Set(['dir', 'coordinator', 'objects', 'backup', 'at', 'sameStore', 'signal', 'progress']);

export function requestOf(input: PathInput | RestoreOptions | SharedRestoreOptions): RestoreRequest {
  const options = typeof input === 'string' || input instanceof URL ? { dir: input } : input;
  checkOptionNames(options, OPTION_NAMES, 'restore');
  const { dir, coordinator, ...rest } = copyOptions(
    options as Partial<RestoreOptions & SharedRestoreOptions>,
    OPTION_NAMES,
  );
  const objects = toDirectory('option objects', rest.objects);
  if (objects !== undefined && !isDirectoryPath(objects)) {
    checkComponent(OBJECTS_EXPECTED, objects);
  }
  checkProgress(rest);
  const backup = optional('backup', rest.backup, 1, Number.MAX_SAFE_INTEGER);
  const at = rest.at === undefined ? undefined : timestampOf(rest.at, 'option at');
  if (backup !== undefined && at !== undefined) throw invalid('option at must not be combined with option backup');
  const sameStore = flag('sameStore', rest.sameStore);
  return {
    given: { ...rest, objects },
    backup,
    at,
    sameStore,
    home: homeOf(toDirectory('option dir', dir), coordinator, objects),
  };
}

/** The directory of the new store, or what a shared one consists of. */
function homeOf(
  dir: string | undefined,
  coordinator: CoordinatorComponent | undefined,
  objects: RestoreCopying['objects'],
): RestoreRequest['home'] {
  if (coordinator === undefined) {
    if (!isDirectoryPath(dir)) throw invalid('option dir must be a directory path or a file URL');
    return dir;
  }
  if (dir !== undefined || objects === undefined)
    throw invalid('option coordinator requires option objects, and must not be used with option dir');
  const expected = 'option coordinator of restore must be the result of `postgres(...)` from `millrace/postgres`';
  checkComponent(expected, coordinator);
  if (!canImport(coordinator)) throw new MillraceError('ERR_MILLRACE_UNSUPPORTED', expected);
  // They would be deleted with the old store.
  if (typeof objects === 'string') refuseInside(resolve(objects), 'restore the objects');
  return { coordinator, objects: componentOf(objects) };
}

export function componentOf(given: ObjectStoreComponent | string, store?: string): ObjectStoreComponent {
  return typeof given === 'string' ? describeDirectory(resolve(given), false, store) : given;
}
