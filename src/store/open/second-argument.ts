/** Options that follow the directory, as in `open(dir, options)`. Programs pass ones that never had an effect. */
import { resolve } from 'node:path';
import type { FileSystem } from '../../base/file-system.ts';
import type { ErrorCode } from '../../errors/codes.ts';
import { warnIgnored } from '../../errors/ignored-options.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { OPTION_NAMES, type OpenOptions, type Settings, settingsOf } from '../config/options.ts';
import { hasIdentity } from '../directory/identity.ts';

/** An option is invalid, or the store was made without it. */
const MISFITS: ReadonlySet<ErrorCode> = new Set([
  'ERR_MILLRACE_INVALID_ARGUMENT',
  'ERR_MILLRACE_UNSUPPORTED',
  'ERR_MILLRACE_OBJECT_NOT_FOUND',
]);

/** Opens with both arguments or, where the second does not fit, with a warning and only its `readOnly`. */
export async function openWithBoth<T>(
  fileSystem: FileSystem,
  first: string | OpenOptions,
  second: unknown,
  open: (settings: Settings) => Promise<T>,
): Promise<T> {
  const alone = settingsOf(first);
  const more = knownOptions(second);
  if (Object.keys(more).length === 0) return open(alone);
  const options = typeof first === 'string' ? { dir: first } : first;
  const without = async (reason: string): Promise<T> => {
    const store = await open(more.readOnly ? settingsOf({ ...options, readOnly: true, takeOver: false }) : alone);
    warnIgnored(`the second argument of open(${alone.dir ?? ''}), except for readOnly`, reason);
    return store;
  };
  if (more.coordinator !== undefined && alone.dir !== undefined && hasIdentity(fileSystem, resolve(alone.dir))) {
    return without('the store there was created without option coordinator');
  }
  try {
    return await open(settingsOf({ ...options, ...more }));
  } catch (error) {
    if (!isMillraceError(error) || !MISFITS.has(error.code)) throw error;
    return without(error.message).catch(() => Promise.reject(error));
  }
}

function knownOptions(second: unknown): OpenOptions {
  // A number is the index that `dirs.map(open)` passes.
  if (second === undefined || second === null || typeof second === 'number') return {};
  if (typeof second !== 'object' || Array.isArray(second)) {
    warnIgnored('the second argument of open()', 'it must be an options object');
    return {};
  }
  const known: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(second)) {
    if (value === undefined) continue;
    if (name !== 'dir' && OPTION_NAMES.has(name)) known[name] = value;
    else warnIgnored(`option ${name} of open()`, 'its second argument has no such option');
  }
  return known;
}
