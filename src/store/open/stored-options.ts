/**
 * A store remembers the last value that each compaction option was given. They are lines of `name=value`, in a file
 * beside the manifest or with the coordinator.
 */
import { messageOf } from '../../base/any-error.ts';
import { compactionSettings } from '../../compaction/common/settings.ts';
import { type CoordinatorComponent, type CoordinatorUse, openCoordinator } from '../../coordinator/component.ts';
import type { SharedCoordinator } from '../../coordinator/coordinator.ts';
import type { TimedCoordinator } from '../../coordinator/timed-coordinator.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { warn } from '../../errors/warnings.ts';
import { COMPACTION_OPTIONS, type CompactionOptions } from '../../limits/compaction-options.ts';
import type { MemoryPlan } from '../../limits/memory-budget.ts';
import type { Closer } from '../closing.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import { compactionOf, type Settings } from '../config/options.ts';
import type { OptionsPlace } from '../directory/options-file.ts';

/**
 * The settings with the store's options. A command that is not there to compact goes on without compaction if those are
 * invalid: the defaults could drop what should stay.
 */
export async function withStoredOptions(settings: Settings, place: OptionsPlace): Promise<Settings> {
  const { tuning, memory, readOnly } = settings;
  const stored = await place.storedOptions();
  try {
    return { ...settings, ...compactionOf(merged(settings, stored).options, memory) };
  } catch (error) {
    if (readOnly) return settings;
    const problem = `the compaction options, with those that the store remembers, cannot be used: ${messageOf(error)}`;
    if (tuning === undefined) throw invalid(`${problem}; pass a value for it, or compaction: null for all defaults`);
    if (tuning.changes !== undefined) throw invalid(`${problem}; --compaction sets each`);
    warn('MILLRACE_COMPACTION_OPTIONS', `${problem}; this command compacts nothing`);
    return { ...settings, compactInBackground: false };
  }
}

/** Opens the coordinator of a shared store, and adds the options that it remembers to the settings. */
export async function connect(
  { clock }: StoreEnvironment,
  given: Settings,
  component: CoordinatorComponent,
  opened: Closer[],
  use: Omit<CoordinatorUse, 'readOnly'> = {},
): Promise<TimedCoordinator<SharedCoordinator> & { readonly settings: Settings }> {
  const timed = await openCoordinator(component, clock, {}, { ...use, readOnly: given.readOnly });
  opened.push(() => timed.coordinator.close());
  return { ...timed, settings: await withStoredOptions(given, timed.coordinator) };
}

/** Writes only if they have changed. A store opens even where that fails, as on a full disk. */
export async function keepOptions(settings: Settings, openPlace: () => OptionsPlace): Promise<void> {
  const { tuning, compactionChanges, memory, isTemporary } = settings;
  if (isTemporary) return;
  const changes = tuning === undefined ? compactionChanges : (tuning.changes ?? {});
  try {
    const place = openPlace();
    if (changes !== null && Object.keys(changes).length === 0) return;
    // Another process of a shared store may have changed them while this one was opening.
    const stored = await place.storedOptions();
    const { options, displaced } = merged(settings, stored);
    const lines = Object.entries(compactionOf(options, memory).compactionGiven).map((pair) => `${pair.join('=')}\n`);
    const text = lines.sort().join('');
    if (text !== stored) await place.storeOptions(text);
    if (displaced.length === 0) return;
    const names = displaced.map((name) => `compaction.${name}`).join(' and ');
    warn('MILLRACE_COMPACTION_OPTIONS', `the store has forgotten ${names}, which the options of open contradict`);
  } catch (error) {
    warn('MILLRACE_COMPACTION_OPTIONS', `the store cannot remember its compaction options: ${messageOf(error)}`);
  }
}

/**
 * The stored options with the changes of this opening. What an operator has stored must not stop a program, so stored
 * options that contradict the program's are left out, and named in `displaced`. A command's conflicts are left in.
 */
function merged(settings: Settings, text: string): { options: CompactionOptions; displaced: string[] } {
  const { compactionChanges: changes, tuning, memory } = settings;
  const stored = changes === null ? {} : optionsIn(text);
  const all = { ...stored, ...changes, ...tuning?.changes };
  if (tuning !== undefined || fit(all, memory)) return { options: all, displaced: [] };
  // A corrupt value is no conflict, and its default could drop what should stay.
  if (Object.values(all).some(Number.isNaN) || Object.keys(changes ?? {}).length === 0)
    return { options: all, displaced: [] };
  const options: Record<string, unknown> = { ...changes };
  // One option may only fit after another, as `targetBytes` after a larger `maxBytes`.
  for (;;) {
    const rest = Object.entries(stored).filter(([name]) => !Object.hasOwn(options, name));
    const next = rest.find(([name, value]) => fit({ ...options, [name]: value }, memory));
    if (next === undefined) return { options, displaced: rest.map(([name]) => name) };
    options[next[0]] = next[1];
  }
}

function fit(options: CompactionOptions, memory: MemoryPlan): boolean {
  try {
    compactionSettings(options, memory);
    return true;
  } catch {
    return false;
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
