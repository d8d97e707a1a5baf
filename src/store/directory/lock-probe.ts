/** Finds out who holds a lock without calling `flock`: another process, or this one. */
import { existsSync, readdirSync, readFileSync, readlinkSync, statSync, unlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { attempt } from '../../base/any-error.ts';
import { HOLDER_FILE, identityAt } from '../../base/fence.ts';
import { isSystemError } from '../../base/system-error.ts';
import { systemTimers } from '../../base/timers.ts';
import { systemRandom } from '../../base/random.ts';
import type { Release } from './lock-socket.ts';

const HELD: unique symbol = Symbol.for('millrace.heldLocks');
/** Milliseconds between looks at a ping, and how many. An idle WAL worker answers once a second. */
const PING_PAUSE = 50;
const PING_LOOKS = 60;

/**
 * Whether a process that Linux lets this one inspect has the file locked. `/proc/locks` will not do: in a container it
 * hides locks whose taker has exited, as the `flock` program has. `only` limits the search to this process.
 */
export function isVisiblyFlocked(path: string, only?: 'self'): boolean {
  const lock = statSync(path, { bigint: true, throwIfNoEntry: false });
  if (lock === undefined) return false;
  const holds = (pid: string, descriptor: string): boolean => {
    const link = `/proc/${pid}/fd/${descriptor}`;
    // The name first: a stat of an unrelated file could hang on a dead network mount.
    if (basename(readlinkSync(link)) !== basename(path)) return false;
    const { dev, ino } = statSync(link, { bigint: true });
    if (dev !== lock.dev || ino !== lock.ino) return false;
    return readFileSync(`/proc/${pid}/fdinfo/${descriptor}`, 'utf8').includes('FLOCK');
  };
  const isHolder = (pid: string): boolean => someNumberIn(`/proc/${pid}/fd`, (descriptor) => holds(pid, descriptor));
  return only === undefined ? someNumberIn('/proc', isHolder) : isHolder(only);
}

/** Processes and descriptors come and go, and those of other users are hidden. */
function someNumberIn(directory: string, matches: (name: string) => boolean): boolean {
  const names = attempt(() => readdirSync(directory)) ?? [];
  return names.some((name) => /^\d+$/.test(name) && attempt(() => matches(name)) === true);
}

/** Creates a file in the holder's marker and waits for it to be deleted. Returns its path; it stays if ignored. */
export async function ping(marker: string, signal?: AbortSignal): Promise<string> {
  const path = join(marker, Buffer.from(systemRandom.bytes(8)).toString('hex'));
  try {
    writeFileSync(path, '', { flag: 'wx' });
  } catch (error) {
    if (!isSystemError(error, 'ENOENT', 'ENOTDIR')) throw error;
  }
  const touchedAt = (): unknown => attempt(() => statSync(join(marker, HOLDER_FILE)).mtimeMs);
  const before = touchedAt();
  for (let look = 0; look < PING_LOOKS && signal?.aborted !== true && existsSync(path); look += 1) {
    await systemTimers.sleep(PING_PAUSE);
    if (touchedAt() !== before) attempt(() => unlinkSync(path));
  }
  return path;
}

/** The identities of this thread's lock files, shared by all copies of this module unless globals are frozen. */
const held: Set<string> = (globalThis as { [HELD]?: Set<string> })[HELD] ?? new Set();
Reflect.defineProperty(globalThis, HELD, { value: held, configurable: true });

export function registerLock(identity: string): Release {
  held.add(identity);
  return () => held.delete(identity);
}

/**
 * Whether this process holds a lock, for the text of an error. A process id would not tell: containers repeat them. The
 * locks of other threads are visible only on Linux, with `flock`.
 */
export function isOwnLock(file: string): boolean {
  return held.has(identityAt(file)) || isVisiblyFlocked(file, 'self');
}
