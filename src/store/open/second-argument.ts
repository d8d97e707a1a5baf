/** Options that follow the directory, as in `open(dir, options)`. Programs pass ones that never had an effect. */
import { resolve } from 'node:path';
import { messageOf } from '../../base/any-error.ts';
import type { FileSystem } from '../../base/file-system.ts';
import { MOVE_ADVICE } from '../../errors/advice.ts';
import { flag } from '../../errors/argument-checks.ts';
import type { ErrorCode } from '../../errors/codes.ts';
import { warnIgnored } from '../../errors/ignored-options.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import { OPTION_NAMES, type OpenOptions, type Settings, settingsOf } from '../config/options.ts';
import { hasIdentity } from '../directory/identity.ts';
import type { Store } from '../store.ts';

/** An option is invalid, or the store was made without it. */
const MISFITS: ReadonlySet<ErrorCode> = new Set([
  'ERR_MILLRACE_INVALID_ARGUMENT',
  'ERR_MILLRACE_UNSUPPORTED',
  'ERR_MILLRACE_OBJECT_NOT_FOUND',
  'ERR_MILLRACE_DIRECTORY_UNUSABLE',
]);

/** Opens with both arguments or, if the second does not fit, with a warning and only `readOnly` and `requireOwner`. */
export async function openWithBoth(
  { fileSystem, memoryPlan }: StoreEnvironment,
  first: string | OpenOptions<number | 'auto'>,
  second: unknown,
  open: (settings: Settings) => Promise<Store>,
): Promise<Store> {
  const memory = memoryPlan?.();
  const alone = settingsOf(first, memory);
  warnOfHiddenStore(fileSystem, alone);
  if (alone.dir === ':memory:') {
    const advice = 'for a store that is removed at close, use open({ temporary: true })';
    warn('MILLRACE_NOT_IN_MEMORY', `':memory:' names the directory ${resolve(alone.dir)}, which stays: ${advice}`);
  }
  const options = typeof first === 'string' ? { dir: first } : first;
  // An ignored `dir` would have the store removed, and no released program passes `temporary`.
  if (alone.isTemporary && typeof second === 'object') return open(settingsOf({ ...options, ...second }, memory));
  const known = knownOptions(second);
  const requireOwner = flag('requireOwner', known.requireOwner) || alone.requireOwner;
  // Without its replica, a store would be unprotected, or empty where it was to be restored.
  if (known.replica !== false && known.replica?.target !== undefined && known.readOnly !== true)
    return open(settingsOf({ ...options, ...known }, memory));
  const more = withoutInvalid(options, known);
  if (Object.keys(more).length === 0) return open(alone);
  const without = async (reason: string): Promise<Store> => {
    const settings = more.readOnly ? settingsOf({ ...options, readOnly: true, takeOver: false }, memory) : alone;
    const store = await open({ ...settings, requireOwner });
    const kept = requireOwner ? 'readOnly and requireOwner' : 'readOnly';
    warnIgnored(`the second argument of open(${alone.dir ?? ''}), except for ${kept}`, reason);
    return store;
  };
  if (more.coordinator !== undefined && alone.dir !== undefined && hasIdentity(fileSystem, resolve(alone.dir))) {
    return without(`the store there was created without option coordinator; ${MOVE_ADVICE}`);
  }
  try {
    const store = await open(settingsOf({ ...options, ...more }, memory));
    // A writer checks this itself.
    if (more.readOnly !== true || more.objects === undefined || !(await lacksObjects(store))) return store;
    await store.close();
    return await without('its objects are not at the location of option objects');
  } catch (error) {
    if (!isMillraceError(error) || !MISFITS.has(error.code)) throw error;
    return without(error.message).catch(() => Promise.reject(error));
  }
}

/** Released programs may open a shared store so, and it must stay the one that they get. */
function warnOfHiddenStore(fileSystem: FileSystem, { dir, coordinator }: Settings): void {
  if (dir === undefined || coordinator === undefined) return;
  try {
    if (!hasIdentity(fileSystem, resolve(dir))) return;
  } catch {
    // Opening reports a directory that cannot be used.
    return;
  }
  warn(
    'MILLRACE_LOCAL_STORE_HIDDEN',
    `${resolve(dir)} holds a local store, but option coordinator opens a separate, shared one: ${MOVE_ADVICE} ` +
      'with a new schema, then remove option dir',
  );
}

/** One mistake must not cost the options that say where the store is kept. */
function withoutInvalid(
  options: OpenOptions<number | 'auto'>,
  more: OpenOptions<number | 'auto'>,
): OpenOptions<number | 'auto'> {
  const problemOf = (given: OpenOptions<number | 'auto'>): string | undefined => {
    try {
      settingsOf({ ...options, ...given });
      return undefined;
    } catch (error) {
      return messageOf(error);
    }
  };
  const problem = Object.keys(more).length === 0 ? undefined : problemOf(more);
  if (problem === undefined) return more;
  for (const name of Object.keys(more).filter((each) => each !== 'readOnly')) {
    const rest = Object.fromEntries(Object.entries(more).filter(([other]) => other !== name));
    if (problemOf(rest) !== undefined) continue;
    warnIgnored(`option ${name} of open()`, problem);
    return rest;
  }
  return more;
}

/** Goes by the newest object. An outage proves nothing. */
async function lacksObjects(store: Store): Promise<boolean> {
  const newest = await store.objects().then((objects) => objects.at(-1));
  const described = newest && (await store.describeObject(newest.key).catch(() => undefined));
  return described?.state === 'committed' && described.storedBytes === undefined;
}

function knownOptions(second: unknown): OpenOptions<number | 'auto'> {
  // A number is the index that `dirs.map(open)` passes.
  if (second === undefined || second === null || typeof second === 'number') return {};
  if (typeof second !== 'object' || Array.isArray(second)) {
    warnIgnored('the second argument of open()', 'it must be an options object');
    return {};
  }
  const known: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(second)) {
    if (value === undefined) continue;
    if (name !== 'dir' && name !== 'temporary' && OPTION_NAMES.has(name)) known[name] = value;
    else warnIgnored(`option ${name} of open()`, 'its second argument has no such option');
  }
  return known;
}
