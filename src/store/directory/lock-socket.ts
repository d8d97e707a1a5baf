/** A listening socket as a lock. Its file outlives a killed process, but refuses connections from then on. */
import {
  closeSync,
  mkdirSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmdirSync,
  symlinkSync,
  unlinkSync,
} from 'node:fs';
import { basename, dirname, join, sep } from 'node:path';
import { attempt } from '../../base/any-error.ts';
import { crypto, net } from '../../base/built-ins.ts';
import { atExit } from '../../base/at-exit.ts';
import { identityAt } from '../../base/fence.ts';
import { inheritOwner } from '../../base/inherit-owner.ts';
import type { Platform } from '../../base/platform.ts';
import { removeTreeSync } from '../../base/remove.ts';
import { isSystemError } from '../../base/system-error.ts';
import { systemTimers } from '../../base/timers.ts';
import { systemRandom } from '../../base/random.ts';
import { textBytes } from '../../base/write-text.ts';
import { createFile } from './lock-succession.ts';

/** Milliseconds between attempts at the guard of a socket, and how many: it is held for a few milliseconds. */
const GUARD_PAUSE = 10;
const GUARD_ATTEMPTS = 200;
/** After the name of a ticket, for the socket of its holder. */
const SOCKET_SUFFIX = '.s';

/** Not `os.tmpdir()`, which may be long and differs between processes. */
const SHARED_TEMPORARY: string = join(sep, 'tmp');

export type Release = () => void;

/** `undefined` when the name is taken. */
export function listen(path: string, platform: Platform): Promise<Release | undefined> {
  return new Promise((resolve, reject) => {
    const server = net()
      .createServer((socket) => socket.destroy())
      .unref();
    server.on('error', (error) => {
      if (isSystemError(error, 'EADDRINUSE')) resolve(undefined);
      else reject(error);
    });
    // Without `exclusive`, cluster workers share one socket of their primary. Other users need write access to probe.
    server.listen({ path, exclusive: true, writableAll: !platform.hasNamedPipes }, () => {
      resolve(() => server.close());
    });
  });
}

/** Puts a socket at `path` unless a live one or a directory is there. `ticket` is the caller's in the guard. */
export async function takeSocket(path: string, ticket: string, platform: Platform): Promise<Release | undefined> {
  if (await isAnswered(path, platform)) return undefined;
  // Closing a socket unlinks the name it was bound to, which must not be another store's lock by then.
  const bound = ticket + SOCKET_SUFFIX;
  const close = await withAddress(bound, platform, (address) => listen(address, platform));
  if (close === undefined) return undefined;
  try {
    renameSync(bound, path);
  } catch (error) {
    close();
    if (isSystemError(error, 'EISDIR')) return undefined;
    throw error;
  }
  const identity = identityAt(path);
  const release = (): void => {
    cancelExit();
    if (identityAt(path) === identity) removeLockEntry(path);
    close();
  };
  // `fs.cp` refuses a directory that holds a socket.
  const cancelExit = atExit(release);
  return release;
}

/** Never throws: what stays behind on a failed disk is stale, as after a kill, and the next opener takes it over. */
export function removeLockEntry(path: string): void {
  attempt(() => removeTreeSync(path));
}

/**
 * Finding a lock stale and replacing it are two steps: a guard lets one opener at a time take them, or each would
 * remove the lock of the one before. `undefined` when somebody else holds the guard all the time.
 */
export async function withGuard<Result>(
  path: string,
  work: (ticket: string) => Promise<Result>,
): Promise<Result | undefined> {
  const guard = `${path}.guard`;
  const name = Buffer.from(systemRandom.bytes(4)).toString('hex');
  let found: string[] | undefined;
  for (let attempts = 0; attempts < GUARD_ATTEMPTS; attempts += 1) {
    if (makeGuard(guard)) {
      try {
        if (entersAlone(guard, name)) return await work(join(guard, name));
      } finally {
        clearGuard(guard, [name, name + SOCKET_SUFFIX]);
      }
    }
    found ??= identityAt(guard) === 'directory' ? attempt(() => readdirSync(guard)) : undefined;
    await systemTimers.sleep(GUARD_PAUSE);
  }
  // Nobody needs it for so long: whoever had it at first was killed. The next attempt may have it.
  if (identityAt(guard) === 'directory') clearGuard(guard, found ?? []);
  else attempt(() => unlinkSync(guard));
  return undefined;
}

function makeGuard(guard: string): boolean {
  try {
    mkdirSync(guard);
  } catch (error) {
    if (isSystemError(error, 'EEXIST')) return false;
    throw error;
  }
  inheritOwner(guard);
  return true;
}

/** Until it holds a ticket, the guard can be taken for a stale one, and be made anew by somebody else. */
function entersAlone(guard: string, name: string): boolean {
  try {
    closeSync(createFile(join(guard, name)));
    return readdirSync(guard).length === 1;
  } catch (error) {
    if (isSystemError(error, 'ENOENT')) return false;
    throw error;
  }
}

/** Only by name, so that the guard of a later holder stays. */
function clearGuard(guard: string, names: readonly string[]): void {
  for (const name of names) removeLockEntry(join(guard, name));
  attempt(() => rmdirSync(guard));
}

/** Whether somebody listens. Rejects where that cannot be told, as without permission. */
export async function isAnswered(path: string, platform: Platform): Promise<boolean> {
  if (!identityAt(path).startsWith('inode')) return false;
  const probe = (address: string): Promise<boolean> =>
    new Promise((resolve, reject) => {
      const socket = net().connect(address, () => {
        socket.destroy();
        resolve(true);
      });
      socket.once('error', (error) => {
        // EAGAIN: the backlog of a busy holder is full.
        if (isSystemError(error, 'EAGAIN', 'ECONNRESET')) resolve(true);
        else if (isSystemError(error, 'ECONNREFUSED', 'ENOENT', 'ENOTSOCK')) resolve(false);
        else reject(error);
      });
    });
  return withAddress(path, platform, probe);
}

/** Reaches a path that is too long for a socket address through a short-lived link. */
export async function withAddress<Result>(
  path: string,
  platform: Platform,
  use: (address: string) => Promise<Result>,
): Promise<Result> {
  if (textBytes(path) <= platform.socketAddressBytesMax) return use(path);
  const link = join(SHARED_TEMPORARY, `millrace-${Buffer.from(systemRandom.bytes(8)).toString('hex')}`);
  symlinkSync(dirname(path), link);
  try {
    return await use(join(link, basename(path)));
  } finally {
    unlinkSync(link);
  }
}

/** The pipe that a writer holds on Windows, which is the same for every spelling of the path. */
export function pipeName(directory: string): string {
  const given = realpathSync(directory);
  // It fails on some RAM disks.
  const canonical = attempt(() => realpathSync.native(directory)) ?? given;
  const path = canonical.replace(/^[a-z]:/, (drive) => drive.toUpperCase());
  return `\\\\.\\pipe\\millrace-${crypto().createHash('sha256').update(path).digest('hex').slice(0, 32)}`;
}
