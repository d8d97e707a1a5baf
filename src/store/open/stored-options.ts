/**
 * A store remembers the compaction options that it was last given. They are lines of `name=value`, in a file beside the
 * manifest or with the coordinator.
 */
import { messageOf } from '../../base/any-error.ts';
import { type CoordinatorComponent, type CoordinatorUse, openCoordinator } from '../../coordinator/component.ts';
import type { SharedCoordinator } from '../../coordinator/coordinator.ts';
import type { TimedCoordinator } from '../../coordinator/timed-coordinator.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { warn } from '../../errors/warnings.ts';
import { COMPACTION_OPTIONS, type CompactionOptions } from '../../limits/compaction-options.ts';
import type { Closer } from '../closing.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import { compactionOf, type Settings } from '../config/options.ts';
import type { OptionsPlace } from '../directory/options-file.ts';

/** The settings with the store's options, unless they replace those. */
export async function withStoredOptions(settings: Settings, place: OptionsPlace): Promise<Settings> {
  if (settings.replacesCompaction && settings.tuning === undefined) return settings;
  return tuned(settings, await place.storedOptions());
}

/** Opens the coordinator of a shared store, and opens it again if the options that it remembers have another grace. */
export async function connect(
  { clock }: StoreEnvironment,
  given: Settings,
  component: CoordinatorComponent,
  opened: Closer[],
  use: Omit<CoordinatorUse, 'readOnly'> = {},
): Promise<TimedCoordinator<SharedCoordinator> & { readonly settings: Settings }> {
  const open = async ({ readOnly, compaction }: Settings): Promise<TimedCoordinator<SharedCoordinator>> => {
    const timed = await openCoordinator(
      component,
      clock,
      { deleteGrace: compaction.deleteGrace },
      { ...use, readOnly },
    );
    opened.push(() => timed.coordinator.close());
    return timed;
  };
  const first = await open(given);
  const settings = await withStoredOptions(given, first.coordinator);
  if (settings.compaction.deleteGrace === given.compaction.deleteGrace) return { ...first, settings };
  await opened.pop()?.();
  return { ...(await open(settings)), settings };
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
export async function keepOptions(settings: Settings, openPlace: () => OptionsPlace): Promise<void> {
  const { tuning, replacesCompaction, compactionGiven, isTemporary } = settings;
  const isGiven = tuning === undefined ? replacesCompaction : tuning.changes !== undefined;
  if (isTemporary) return;
  const lines = Object.entries(compactionGiven).map(([name, value]) => `${name}=${value}\n`);
  const text = lines.sort().join('');
  try {
    const place = openPlace();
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
