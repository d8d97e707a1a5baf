/**
 * Stops a writer that has lost its directory. A descriptor follows its file when that is moved or deleted, and a path
 * leads to whatever took its place, so no write fails by itself. Each thread that writes has its own fence.
 */
import { closeSync, constants, lstatSync, openSync, readdirSync, statSync, unlinkSync, utimesSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import { systemClock } from './clock.ts';
import { type Platform, systemPlatform } from './platform.ts';

/**
 * Milliseconds for which a check of the lock is trusted. A new holder waits this long before it reads anything, so it
 * sees every write that its predecessor acknowledged.
 */
export const FENCE_LEASE = 5;
/** Milliseconds between calls of `poll`. */
export const FENCE_INTERVAL = 250;
/** Stays among the pings, so that pruning empty directories leaves theirs alone. */
export const HOLDER_FILE = 'holder';
/** Of the file among the pings that stands for one holder. The next holder removes it. */
export const TOKEN_PREFIX = 'writer-';
/** In place of the identity of a token: no other holder uses its name, so it need not be held open. */
export const TOKEN = 'token';
/** The modification time of a token that no longer counts. */
export const REVOKED_SECONDS = 1_000_000_000;

/** A held lock as plain data that survives `postMessage`. */
export interface FenceData {
  readonly directory: string;
  /** Paths of the lock, each with its `identityAt` or `TOKEN`. */
  readonly lock: readonly (readonly [string, string])[];
  /** Directory in which contenders create files, and the holder deletes them to show that it is alive. */
  readonly pings?: string | undefined;
  /** Path of the directory with the objects, and its `folderAt`. */
  readonly objects?: readonly [string, string] | undefined;
}

/**
 * What is at a path, or why nothing is. The file must be held open, or its inode number could be reused. Directories
 * are not held open, and overlayfs may renumber them, so they all look alike.
 */
export function identityAt(path: string): string {
  try {
    const stat = lstatSync(path, { bigint: true });
    return stat.isDirectory() ? 'directory' : `inode ${stat.dev}:${stat.ino}`;
  } catch (error) {
    return String((error as NodeJS.ErrnoException).code);
  }
}

/** Which directory a path or a link leads to, or why none. It must be held open, for the reasons of `identityAt`. */
function folderAt(path: string): string {
  try {
    const { dev, ino } = statSync(path, { bigint: true });
    return `inode ${dev}:${ino}`;
  } catch (error) {
    return String((error as NodeJS.ErrnoException).code);
  }
}

/** `TOKEN`, or why there is none. */
export function tokenAt(path: string): string {
  try {
    return lstatSync(path).mtimeMs === REVOKED_SECONDS * 1_000 ? 'revoked' : TOKEN;
  } catch (error) {
    return String((error as NodeJS.ErrnoException).code);
  }
}

function entryAt(path: string, expected: string): string {
  return expected === TOKEN ? tokenAt(path) : identityAt(path);
}

/** Checks throw `ERR_MILLRACE_WRITE_FAILED`. After the first failure all do, even if the files come back. */
export class Fence {
  readonly data: FenceData;
  #onLost: ((error: MillraceError) => void) | undefined;
  readonly #watched = new Map<string, string>();
  readonly #pinned: number[] = [];
  readonly #platform: Platform;
  #objects: FenceData['objects'];
  #objectsDescriptor: number | undefined;
  #objectsMayVanish = false;
  #failure: MillraceError | undefined;
  #checkedAt = -Infinity;
  #polledAt = -Infinity;

  constructor(data: FenceData, platform: Platform = systemPlatform) {
    this.data = data;
    this.#platform = platform;
    this.#objects = data.objects;
  }

  /** Whether the files of the lock are in place right now. */
  get holdsLock(): boolean {
    return this.data.lock.every(([path, identity]) => entryAt(path, identity) === identity);
  }

  /** Calls `listener` once, soon after the first failed check. */
  onLost(listener: (error: MillraceError) => void): void {
    this.#onLost = listener;
    if (this.#failure !== undefined) void Promise.resolve(this.#failure).then(listener);
  }

  /** What is at the path now must stay there. */
  watch(path: string): void {
    this.#watched.set(path, identityAt(path));
  }

  /**
   * Holds a file open until `close`. Returns the data of a fence that also fails without that file; this one does not.
   */
  pin(path: string): FenceData {
    // For writing: overlayfs may renumber a file when it is first opened so.
    this.#pinned.push(openSync(path, constants.O_RDWR | (constants.O_NOFOLLOW ?? 0)));
    return { ...this.data, lock: [...this.data.lock, [path, identityAt(path)]] };
  }

  /**
   * Watches the directory that is at `path` now, in place of an earlier one. With `isEmpty`, or if there is none, it
   * may be missing, but not replaced. Returns the data of a fence that needs it in place.
   */
  pinObjects(path: string, isEmpty: boolean): FenceData {
    this.#unpinObjects();
    this.#objects = [path, folderAt(path)];
    const isMissing = this.#objects[1] === 'ENOENT';
    this.#objectsMayVanish = isEmpty || isMissing;
    // Windows reuses no file id this soon, and a handle would keep the name of a pruned directory taken.
    if (!isMissing && !this.#platform.pinsOpenFiles) this.#objectsDescriptor = openSync(path, 'r');
    return { ...this.data, objects: this.#objects };
  }

  #unpinObjects(): void {
    if (this.#objectsDescriptor !== undefined) closeSync(this.#objectsDescriptor);
    this.#objectsDescriptor = undefined;
  }

  /** Work that outlives the lock, such as a slow deletion, changes nothing from now on. */
  close(): void {
    this.#failure ??= new MillraceError('ERR_MILLRACE_CLOSED', 'the store was closed');
    for (const descriptor of this.#pinned.splice(0)) closeSync(descriptor);
    this.#unpinObjects();
  }

  unwatch(path: string): void {
    this.#watched.delete(path);
  }

  /** Checks the lock and all watched paths. */
  check(): void {
    this.#compare(this.data.lock);
    this.#compare(this.#watched);
    this.#checkObjects();
  }

  /** All that `check` would look at now, together with what `outer` has. */
  forOtherThread(outer?: FenceData): FenceData {
    if (this.#failure !== undefined) throw this.#failure;
    // This thread may make such a directory anew before the other one looks.
    if (this.#objectsMayVanish) this.#checkObjects();
    const { directory, lock } = this.data;
    const objects = this.#objectsMayVanish ? undefined : this.#objects;
    return { directory, lock: [...lock, ...this.#watched, ...(outer?.lock ?? [])], objects };
  }

  /** Fails for good, if another thread's `error` says that a file of this fence is lost. */
  adopt(error: unknown): void {
    if (this.#failure !== undefined || !isMillraceError(error) || error.details['reason'] !== 'fenced') return;
    const own = this.data.lock.map(([path, identity]) => (identity === TOKEN ? dirname(path) : path));
    if ([...own, ...this.#watched.keys(), this.#objects?.[0]].includes(String(error.details['file'])))
      this.#fail(error);
  }

  #fail(failure: MillraceError): MillraceError {
    void Promise.resolve(failure).then(this.#onLost);
    return (this.#failure = failure);
  }

  #checkObjects(): void {
    if (this.#objects === undefined || (this.#objectsMayVanish && folderAt(this.#objects[0]) === 'ENOENT')) return;
    this.#compare([this.#objects], folderAt);
  }

  /** For the commit path: only reads the clock while the lease lasts. */
  checkLease(): void {
    if (this.#failure !== undefined) throw this.#failure;
    const now = systemClock.monotonic();
    if (now - this.#checkedAt < FENCE_LEASE) return;
    if (now - this.#polledAt >= FENCE_INTERVAL) this.poll();
    this.#compare(this.data.lock);
    this.#checkedAt = now;
  }

  /** Checks everything and answers contenders. Never throws. */
  poll(): void {
    this.#polledAt = systemClock.monotonic();
    const { pings } = this.data;
    try {
      if (pings !== undefined && this.holdsLock) answerPings(pings);
    } catch {
      // Another thread answered first, or the next poll will.
    }
    try {
      this.check();
    } catch {
      // The next check throws it again.
    }
  }

  #compare(expected: Iterable<readonly [string, string]>, identify: typeof entryAt = entryAt): void {
    if (this.#failure !== undefined) throw this.#failure;
    for (const [file, identity] of expected) {
      const found = identify(file, identity);
      if (found === identity) continue;
      const { directory } = this.data;
      const [lost, hint] =
        identity === TOKEN
          ? [dirname(file), `${found}: another writer may have opened the store`]
          : [file, `expected ${identity}, found ${found}`];
      const failure = new MillraceError(
        'ERR_MILLRACE_WRITE_FAILED',
        `${file} was deleted, moved or replaced while ${directory} was open for writing ` +
          `(${hint}): writing has stopped; close the store and open it again`,
        { details: { reason: 'fenced', directory, file: lost } },
      );
      throw this.#fail(failure);
    }
  }
}

function answerPings(directory: string): void {
  try {
    for (const name of readdirSync(directory)) {
      if (name !== HOLDER_FILE && !name.startsWith(TOKEN_PREFIX)) unlinkSync(join(directory, name));
    }
  } catch {
    // A sign of life that needs no file descriptor.
    const seconds = systemClock.now() / 1_000;
    utimesSync(join(directory, HOLDER_FILE), seconds, seconds);
  }
}
