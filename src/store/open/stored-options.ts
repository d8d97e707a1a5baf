/**
 * A store remembers the compaction options that it was last given. They are lines of `name=value`, in a file beside the
 * manifest or with the coordinator.
 */
import { resolve } from 'node:path';
import { messageOf } from '../../base/any-error.ts';
import { required } from '../../base/assert.ts';
import type { FileSystem } from '../../base/file-system.ts';
import { completeCoordinator } from '../../coordinator/complete/complete-coordinator.ts';
import { openCoordinator } from '../../coordinator/component.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { warn } from '../../errors/warnings.ts';
import { COMPACTION_OPTIONS, type CompactionOptions } from '../../limits/compaction-options.ts';
import { closingOnFailure } from '../closing.ts';
import { compactionOf, type Settings } from '../config/options.ts';
import { optionsFile, type OptionsPlace, removeUnfinishedOptions } from '../directory/options-file.ts';
import { type StorePaths, storePaths } from '../directory/paths.ts';

/** The settings with the store's options, unless they replace those. A connection that this takes is handed on. */
export async function withStoredOptions(fileSystem: FileSystem, settings: Settings): Promise<Settings> {
  if (settings.replacesCompaction && settings.tuning === undefined) return settings;
  if (settings.coordinator === undefined)
    return tuned(settings, await optionsFile(fileSystem, pathsOf(settings)).storedOptions());
  const { deleteGrace } = settings.compaction;
  const connected = await openCoordinator(settings.coordinator, { deleteGrace }, { readOnly: settings.readOnly });
  const result = await closingOnFailure(async (opened) => {
    opened.push(() => connected.close());
    return tuned(settings, await completeCoordinator(connected).storedOptions());
  });
  if (result.compaction.deleteGrace === deleteGrace) return { ...result, coordinator: { open: async () => connected } };
  await connected.close();
  return result;
}

/** A command that is not there to compact goes on without compaction: the defaults could drop what should stay. */
function tuned(settings: Settings, stored: string): Settings {
  const { tuning, compactionGiven, memory, readOnly } = settings;
  try {
    return { ...settings, ...compactionOf({ ...optionsIn(stored), ...compactionGiven, ...tuning?.changes }, memory) };
  } catch (error) {
    if (readOnly) return settings;
    const problem = `the compaction options, with those that the store remembers, cannot be used: ${messageOf(error)}`;
    if (tuning === undefined) throw invalid(`${problem}; option compaction replaces them, and {} sets the defaults`);
    if (tuning.changes !== undefined) throw invalid(`${problem}; --compaction sets each`);
    warn('MILLRACE_COMPACTION_OPTIONS', `${problem}; this command compacts nothing`);
    return { ...settings, compactInBackground: false };
  }
}

/** Writes only if they have changed. A store opens even where that fails, as on a full disk. */
export async function keepOptions(fileSystem: FileSystem, settings: Settings, shared: OptionsPlace): Promise<void> {
  const { tuning, replacesCompaction, compactionGiven, readOnly, isTemporary } = settings;
  const isGiven = tuning === undefined ? replacesCompaction : tuning.changes !== undefined;
  if (readOnly || isTemporary) return;
  const paths = settings.coordinator === undefined ? pathsOf(settings) : undefined;
  const place = paths === undefined ? shared : optionsFile(fileSystem, paths);
  const lines = Object.entries(compactionGiven).map(([name, value]) => `${name}=${value}\n`);
  const text = lines.sort().join('');
  try {
    if (paths !== undefined) removeUnfinishedOptions(fileSystem, paths);
    if (isGiven && text !== (await place.storedOptions())) await place.storeOptions(text);
  } catch (error) {
    warn('MILLRACE_COMPACTION_OPTIONS', `the store cannot remember its compaction options: ${messageOf(error)}`);
  }
}

/** A later release may have added a name. */
function optionsIn(text: string): CompactionOptions {
  const pairs = text
    .split('\n')
    .map((line) => line.split('='))
    .filter(([name = '']) => Object.hasOwn(COMPACTION_OPTIONS, name));
  return Object.fromEntries(pairs.map(([name = '', value]) => [name, Number(value || NaN)]));
}

function pathsOf({ dir }: Settings): StorePaths {
  return storePaths(resolve(required(dir, 'a store without a coordinator has a directory')));
}
