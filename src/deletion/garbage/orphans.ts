/**
 * Lists the whole object store to find and delete *orphans*, which are objects that the coordinator does not know. The
 * coordinator knows every object from before its first byte until after its deletion, so there should be none. But a
 * writer that was suspended for hours, or metadata that was restored from a backup, can leave some.
 */
import type { SteadyTime } from '../../base/clock.ts';
import type { ObjectCoordinator, StatusCoordinator } from '../../coordinator/coordinator.ts';
import { flag, shown } from '../../errors/argument-checks.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { checkOptionNames } from '../../errors/option-names.ts';
import { checkedDelete } from '../../object/checked-delete.ts';
import type { ObjectEntry, ObjectStore } from '../../object/object-store.ts';
import { type DurationInput, toMilliseconds } from '../../units/values.ts';
import { isSweepRefused, unfinishedBefore } from './unfinished.ts';

/** Options of a search for orphans. */
export interface OrphanOptions {
  /** Only report. Default false. */
  readonly dryRun?: boolean;
  /**
   * An object counts as an orphan only if it was written at least this long ago, which must be at least an hour. If the
   * coordinator's metadata was restored from a backup, this must exceed the backup's age, because objects written after
   * the backup look like orphans. Default 24 hours.
   */
  readonly minAge?: DurationInput;
}

/** What a search for orphans found, and did. */
export interface OrphanReport {
  /** Objects of this store that its coordinator does not know, older than `minAge`. */
  readonly orphans: number;
  /** The total size of the orphans. */
  readonly orphanBytes: number;
  /** How many orphans are certainly gone now. It is 0 after a dry run. */
  readonly deleted: number;
  /** Why some orphans could not be deleted. It is absent if all were, and after a dry run. */
  readonly deletionError?: MillraceError;
  /** The first thousand orphans, in the order of their keys. */
  readonly listed: readonly ObjectEntry[];
  /** The number of unknown objects that are younger than `minAge`. */
  readonly young: number;
  /**
   * The keys of up to a thousand unknown objects that are older than `minAge`, but are not recognisably this store's.
   * They are never deleted.
   */
  readonly foreign: readonly string[];
  /** How many abandoned temporary files and unfinished uploads were deleted, or were found by a dry run. */
  readonly unfinished: number;
  /** Why unfinished objects could not be listed or removed, such as a missing permission. Otherwise it is absent. */
  readonly unfinishedSkipped?: string;
  /** The number of objects in the object store, except those that record which store owns the location. */
  readonly objects: number;
}

const OPTION_NAMES: ReadonlySet<string> = new Set(['dryRun', 'minAge']);
const ORPHAN_AGE_DEFAULT: number = 24 * 3_600_000;
const ORPHAN_AGE_MIN = 3_600_000;
/** This many keys are looked up in the coordinator, and deleted, at a time. */
const BATCH = 1_000;
const NAMED_MAX = 1_000;

export interface OrphanSearch {
  readonly coordinator: ObjectCoordinator & StatusCoordinator;
  readonly objects: ObjectStore;
  readonly storeId: Uint8Array;
  /**
   * The wall clock's time, ignoring any forward jump of the clock since the store opened. It is used to tell the age of
   * temporary files and unfinished uploads, so that such a jump does not make a write in progress look abandoned.
   */
  readonly time: SteadyTime;
  /** Recognises the objects that record which store owns the location. The search skips them. */
  readonly isOwnershipKey: (key: string) => boolean;
  /** Only the store's own segments can be orphans. */
  readonly isSegmentOf: (objects: ObjectStore, storeId: Uint8Array, entry: ObjectEntry) => Promise<boolean>;
}

/** Rejects with `ERR_MILLRACE_INVALID_ARGUMENT` if `minAge` is under an hour. */
export async function removeOrphans(search: OrphanSearch, options: OrphanOptions = {}): Promise<OrphanReport> {
  checkOptionNames(options, OPTION_NAMES, 'removeOrphans');
  const dryRun = flag('dryRun', options.dryRun);
  const minAge = options.minAge === undefined ? ORPHAN_AGE_DEFAULT : toMilliseconds('minAge', options.minAge);
  if (!(Number.isFinite(minAge) && minAge >= ORPHAN_AGE_MIN)) {
    throw new MillraceError(
      'ERR_MILLRACE_INVALID_ARGUMENT',
      `minAge must be at least ${ORPHAN_AGE_MIN} ms, not ${shown(minAge)}: newer objects may still be committed`,
    );
  }
  const { coordinator, objects, isOwnershipKey } = search;
  await coordinator.refresh();
  const now = await coordinator.coordinatorTime();
  const found = new Findings(search, dryRun, now - minAge);
  let batch: ObjectEntry[] = [];
  for await (const entry of objects.list()) {
    if (isOwnershipKey(entry.key) || batch.push(entry) < BATCH) continue;
    await found.judge(batch);
    batch = [];
  }
  await found.judge(batch);
  try {
    return found.report(await objects.removeUnfinished(unfinishedBefore(now, search.time), dryRun));
  } catch (error) {
    if (!isSweepRefused(error)) throw error;
    return { ...found.report(0), unfinishedSkipped: error.message };
  }
}

class Findings {
  readonly #search: OrphanSearch;
  readonly #dryRun: boolean;
  readonly #writtenBefore: number;
  readonly #listed: ObjectEntry[] = [];
  readonly #foreign: string[] = [];
  #objects = 0;
  #orphans = 0;
  #orphanBytes = 0;
  #deleted = 0;
  #young = 0;
  #deletionError: MillraceError | undefined;

  constructor(search: OrphanSearch, dryRun: boolean, writtenBefore: number) {
    this.#search = search;
    this.#dryRun = dryRun;
    this.#writtenBefore = writtenBefore;
  }

  async judge(entries: readonly ObjectEntry[]): Promise<void> {
    const { coordinator, objects, storeId, isSegmentOf } = this.#search;
    this.#objects += entries.length;
    // The coordinator is asked after the listing, so it knows any listed object that was reserved in the meantime.
    const classes = await coordinator.classifyKeys(entries.map(({ key }) => key));
    const orphans: ObjectEntry[] = [];
    for (const [index, entry] of entries.entries()) {
      const found = classes[index];
      if (found !== 'unknown' && found !== 'gone') continue;
      if (entry.modifiedAt >= this.#writtenBefore) this.#young += 1;
      else if (await isSegmentOf(objects, storeId, entry)) orphans.push(entry);
      else if (this.#foreign.length < NAMED_MAX) this.#foreign.push(entry.key);
    }
    this.#orphans += orphans.length;
    for (const orphan of orphans) {
      this.#orphanBytes += orphan.bytes;
      if (this.#listed.length < NAMED_MAX) this.#listed.push(orphan);
    }
    if (this.#dryRun || orphans.length === 0) return;
    const keys = orphans.map(({ key }) => key);
    const { gone, error } = await checkedDelete(objects, keys);
    this.#deleted += gone.length;
    this.#deletionError ??= error;
  }

  report(unfinished: number): OrphanReport {
    return {
      orphans: this.#orphans,
      orphanBytes: this.#orphanBytes,
      deleted: this.#deleted,
      ...(this.#deletionError === undefined ? {} : { deletionError: this.#deletionError }),
      listed: this.#listed,
      young: this.#young,
      foreign: this.#foreign,
      unfinished,
      objects: this.#objects,
    };
  }
}
