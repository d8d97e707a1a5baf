/**
 * Objects as files below a root directory. A slash in a key is a folder; a file whose name ends in `.tmp` is an object
 * in the making, or what a crash left of one.
 *
 * Reads are asynchronous, for they run on the application's thread, unless memory is likely to answer a short one;
 * writers block, for they run in pool workers, and elsewhere only for little.
 */
import { modeLike } from '../base/copy-mode.ts';
import { throwIfAborted } from '../errors/aborted.ts';
import { dirname, join, resolve, sep } from 'node:path';
import { PAGE_BYTES } from '../base/bytes.ts';
import { isInPages } from '../base/page-memory.ts';
import { type Clock, systemClock } from '../base/clock.ts';
import type { FileHandle, FileStat, FileSystem } from '../base/file-system.ts';
import { NodeFileSystem, type SyncDirectory, syncDirectory } from '../base/node-file-system.ts';
import { unsyncedPlatform } from '../base/platform.ts';
import { Slicer } from '../base/slices.ts';
import { isSystemError } from '../base/system-error.ts';
import { type Random, systemRandom } from '../base/random.ts';
import { TEMPORARY_SUFFIX } from '../base/whole-file.ts';
import { invalid } from '../errors/argument-checks.ts';
import { BlockingReads } from './blocking-reads.ts';
import { DirectoryWriter } from './directory-writer.ts';
import { FolderTree } from './folder-tree.ts';
import { MountFileSystem } from './mount-file-system.ts';
import { KIB } from '../limits/limits.ts';
import { checkRange, notPlain, objectEndsEarly, objectNotFound, readFailed, writeFailed } from './object-errors.ts';
import { isObjectKey } from './object-key.ts';
import type {
  DeleteFailed,
  ObjectEntry,
  ObjectStore,
  ObjectStoreComponent,
  ObjectStoreDescriptor,
  ObjectWriter,
} from './object-store.ts';
import { DIRECTORY_MODULE } from './own-modules.ts';
import { OpenHandles, type OpenObject } from './open-handles.ts';
import { Fence, type FenceData } from '../base/fence.ts';
import { fencedFileSystem } from '../base/fenced-file-system.ts';
import { LOST_AND_FOUND } from '../base/volume.ts';

/** What the look at one file counts towards a slice. */
const STAT_WORK = 16;

const OPEN_FILES_DEFAULT = 64;
const NONCE_BYTES = 4;
/** What the name of an object in the making has behind its key. */
const NONCE_AND_SUFFIX = /\.[0-9a-f]+\.tmp$/;
/**
 * Whole pages of so many bytes go past the page cache, into memory that the caller brings: what is read once does not
 * push out what others read again, and 0.5 MiB from anywhere in a file take 0.4 of the time.
 */
const DIRECT_READ_BYTES_MIN: number = 128 * KIB;

export interface DirectoryObjectStoreOptions {
  /** Absolute path. Made by the first write; its parent must exist. */
  readonly root: string;
  readonly fileSystem?: FileSystem;
  /** For names of objects in the making. Default the system's. */
  readonly random?: Random;
  /** Tells how long reads take. Default the system's. */
  readonly clock?: Clock;
  /** Files kept open for reading, and as many again for reads past the page cache. Default 64. */
  readonly maxOpenFiles?: number;
  /** Bypass the page cache in writes and large reads, where the file system offers it. Default true. */
  readonly direct?: boolean;
  /** @internal With it, no write or sync blocks. */
  readonly syncDirectory?: SyncDirectory | undefined;
}

interface FolderEntry {
  readonly name: string;
  readonly stat: FileStat;
}

export class DirectoryObjectStore implements ObjectStore {
  readonly #fileSystem: FileSystem;
  readonly #folders: FolderTree;
  readonly #handles: OpenHandles;
  readonly #directHandles: OpenHandles;
  readonly #direct: boolean;
  readonly #syncOffThread: SyncDirectory | undefined;
  #directReads: boolean;
  readonly #random: Random;
  readonly #clock: Clock;
  readonly #blocking = new BlockingReads();

  constructor(options: DirectoryObjectStoreOptions) {
    this.#fileSystem = options.fileSystem ?? new NodeFileSystem();
    this.#folders = new FolderTree(this.#fileSystem, resolve(options.root));
    this.#handles = new OpenHandles(this.#fileSystem, options.maxOpenFiles ?? OPEN_FILES_DEFAULT);
    this.#directHandles = new OpenHandles(this.#fileSystem, options.maxOpenFiles ?? OPEN_FILES_DEFAULT, true);
    this.#direct = options.direct ?? true;
    this.#directReads = this.#direct;
    this.#syncOffThread = options.syncDirectory;
    this.#random = options.random ?? systemRandom;
    this.#clock = options.clock ?? systemClock;
  }

  async create(key: string): Promise<ObjectWriter> {
    const path = await this.#prepare(key);
    // Unique, so that what a crash left of an earlier attempt is never in the way.
    const nonce = Buffer.from(this.#random.bytes(NONCE_BYTES)).toString('hex');
    const temporaryPath = `${path}.${nonce}${TEMPORARY_SUFFIX}`;
    return new DirectoryWriter({
      fileSystem: this.#fileSystem,
      key,
      path,
      temporaryPath,
      direct: this.#direct,
      syncDirectory: this.#syncOffThread,
    });
  }

  async read(
    key: string,
    position: number,
    length: number,
    signal?: AbortSignal,
    into?: Uint8Array,
  ): Promise<Uint8Array> {
    checkRange(position, length);
    throwIfAborted(signal);
    try {
      let path = this.#folders.pathOf(key);
      // A file that is open was found by a path without links; to look again costs as much as a short read.
      if (!this.#handles.has(path)) path = this.#folders.locate(key);
      if (into !== undefined && this.#isDirect(into, position, length)) {
        const bytes = await this.#readDirect(path, key, position, into, signal);
        if (bytes !== undefined) return bytes;
      }
      return await this.#handles.use(path, (object) => this.#readExactly(object, key, position, length, signal, into));
    } catch (error) {
      if (isSystemError(error, 'ENOENT', 'ENOTDIR')) throw objectNotFound(key, this.#folders.root, error);
      throw readFailed(key, this.#folders.root, error);
    }
  }

  readNow(key: string, position: number, into: Uint8Array): boolean {
    if (!this.#blocking.wouldTake(into.length)) return false;
    try {
      checkRange(position, into.length);
      const handle = this.#handles.now(this.#folders.pathOf(key));
      return handle !== undefined && this.#readBlocking(handle, into, 0, position) === into.length;
    } catch {
      return false;
    }
  }

  async size(key: string): Promise<number | undefined> {
    try {
      const stat = this.#fileSystem.statSync(this.#folders.locate(key));
      return stat?.kind === 'file' ? stat.size : undefined;
    } catch (error) {
      throw readFailed(key, this.#folders.root, error);
    }
  }

  async delete(keys: readonly string[], failed?: DeleteFailed): Promise<string[]> {
    const removed = new Map<string, string[]>();
    for (const key of keys) {
      const directory = await this.#remove(key, failed);
      if (directory !== undefined) removed.getOrInsert(directory, []).push(key);
    }
    const gone: string[] = [];
    for (const [directory, siblings] of removed) {
      if (await this.#syncIfThere(directory)) gone.push(...siblings);
    }
    return gone;
  }

  async *list(prefix = ''): AsyncIterable<ObjectEntry> {
    for await (const { name: key, stat } of this.#walk('', prefix)) {
      if (!key.startsWith(prefix) || !isObjectKey(key)) continue;
      yield { key, bytes: stat.size, modifiedAt: stat.modifiedAt };
    }
  }

  async removeUnfinished(
    startedBefore: number,
    dryRun = false,
    isAbandoned?: (key: string) => Promise<boolean>,
  ): Promise<number> {
    const directories = new Set<string>();
    let count = 0;
    for await (const { name: key, stat } of this.#walk('')) {
      if (!key.endsWith(TEMPORARY_SUFFIX)) continue;
      if (stat.modifiedAt >= startedBefore && (await isAbandoned?.(key.replace(NONCE_AND_SUFFIX, ''))) !== true)
        continue;
      count += 1;
      if (dryRun) continue;
      const path = join(this.#folders.root, key);
      this.#fileSystem.removeSync(path);
      directories.add(dirname(path));
    }
    for (const directory of directories) await this.#syncDirectory(directory);
    return count;
  }

  async close(): Promise<void> {
    await Promise.all([this.#handles.close(), this.#directHandles.close()]);
  }

  #isDirect(into: Uint8Array, position: number, length: number): boolean {
    const inPages = isInPages(into) && position % PAGE_BYTES === 0 && length % PAGE_BYTES === 0;
    return this.#directReads && inPages && into.byteLength === length && length >= DIRECT_READ_BYTES_MIN;
  }

  /** `undefined` where direct reads are not to be had: not on this file system, or not this one. */
  async #readDirect(
    path: string,
    key: string,
    position: number,
    into: Uint8Array,
    signal: AbortSignal | undefined,
  ): Promise<Uint8Array | undefined> {
    let opened = false;
    try {
      return await this.#directHandles.use(path, (object) => {
        opened = true;
        return this.#readExactly(object, key, position, into.length, signal, into);
      });
    } catch (error) {
      if (!isSystemError(error, 'EINVAL')) throw error;
      // A read may be refused for what it asks for. A file that cannot be opened so tells of its file system.
      if (!opened) this.#directReads = false;
      return undefined;
    }
  }

  async #readExactly(
    object: OpenObject,
    key: string,
    position: number,
    length: number,
    signal: AbortSignal | undefined,
    into: Uint8Array | undefined,
  ): Promise<Uint8Array> {
    // The range comes from a footer or a manifest: nothing is allocated before it is known to exist.
    if (position + length > object.bytes) throw objectEndsEarly(key, position, length, object.bytes);
    // Not from the shared pool: callers may transfer the memory to another thread.
    const target = into?.length === length ? into : Buffer.allocUnsafeSlow(length);
    let filled = 0;
    while (filled < length) {
      const reading = this.#readSome(object.handle, target, filled, position + filled);
      const count = typeof reading === 'number' ? reading : await reading;
      throwIfAborted(signal);
      if (count === 0) throw objectEndsEarly(key, position, length, position + filled);
      filled += count;
    }
    return target;
  }

  #readSome(handle: FileHandle, target: Uint8Array, filled: number, position: number): number | Promise<number> {
    const length = target.length - filled;
    if (!this.#blocking.takes(length)) return handle.read(target, filled, length, position);
    return this.#readBlocking(handle, target, filled, position);
  }

  #readBlocking(handle: FileHandle, target: Uint8Array, filled: number, position: number): number {
    const begun = this.#clock.monotonic();
    try {
      return handle.readSync(target, filled, target.length - filled, position);
    } finally {
      this.#blocking.took(this.#clock.monotonic() - begun);
    }
  }

  async #prepare(key: string): Promise<string> {
    try {
      return await this.#folders.prepare(key, this.#syncOffThread);
    } catch (error) {
      throw writeFailed(join(this.#folders.root, key), error);
    }
  }

  /** The directory that no longer holds the key; `undefined` when that is not certain. */
  async #remove(key: string, failed: DeleteFailed | undefined): Promise<string | undefined> {
    try {
      const path = this.#folders.locate(key);
      this.#handles.retire(path);
      this.#directHandles.retire(path);
      await this.#fileSystem.remove(path);
      return dirname(path);
    } catch (error) {
      // The caller keeps every key that is not confirmed and asks again: one bad key must not stop the others.
      failed?.(key, error);
      return undefined;
    }
  }

  async #syncDirectory(directory: string): Promise<void> {
    if (this.#syncOffThread === undefined) this.#fileSystem.syncDirectorySync(directory);
    else await this.#syncOffThread(directory);
  }

  async #syncIfThere(directory: string): Promise<boolean> {
    try {
      if (this.#fileSystem.statSync(directory) !== undefined) await this.#syncDirectory(directory);
      return true;
    } catch {
      return false;
    }
  }

  /**
   * Every file below a folder (`''` or ending in a slash), in key order, whether it is an object or not. Skips folders
   * that can hold no key with the prefix.
   */
  async *#walk(folder: string, prefix: string = '', slicer = new Slicer()): AsyncGenerator<FolderEntry> {
    if (!folder.startsWith(prefix) && !prefix.startsWith(folder)) return;
    for (const { name, stat } of await this.#entriesIn(folder, prefix, slicer)) {
      await slicer.spend(1);
      const path = folder + name;
      if (stat.kind === 'directory') yield* this.#walk(path, prefix, slicer);
      else if (stat.kind === 'file') yield { name: path, stat };
    }
  }

  /** Folders get their slash before sorting: `a/b` comes after `a-b` and before `a0`. */
  async #entriesIn(folder: string, prefix: string, slicer: Slicer): Promise<FolderEntry[]> {
    const directory = join(this.#folders.root, folder);
    try {
      const entries: FolderEntry[] = [];
      // A folder on the way to the prefix may hold many other files.
      const [next = '', ...deeper] = prefix.slice(folder.length).split('/');
      const isOnTheWay = folder !== '' && deeper.length > 0 && isObjectKey(next);
      for (const name of isOnTheWay ? [next] : this.#fileSystem.listSync(directory)) {
        if (name === LOST_AND_FOUND) continue;
        await slicer.spend(STAT_WORK);
        const stat = this.#fileSystem.statSync(join(directory, name));
        // It may have been deleted since the directory was read.
        if (stat !== undefined) entries.push({ name: stat.kind === 'directory' ? `${name}/` : name, stat });
      }
      return entries.sort((left, right) => (left.name < right.name ? -1 : 1));
    } catch (error) {
      if (isSystemError(error, 'ENOENT')) return [];
      if (isSystemError(error, 'ENOTDIR')) throw notPlain(directory, 'directory');
      throw readFailed(`folder ${JSON.stringify(folder)}`, this.#folders.root, error);
    }
  }
}

/** What a worker thread needs to build the same store. */
export function describeDirectoryStore(
  options: Omit<DirectoryObjectStoreOptions, 'fileSystem' | 'random' | 'clock' | 'syncDirectory'>,
): ObjectStoreDescriptor {
  return { module: DIRECTORY_MODULE, options: { ...options } };
}

/** Builds the store a descriptor of this module describes. */
export async function openObjectStore(options: ObjectStoreDescriptor['options']): Promise<DirectoryObjectStore> {
  const { root, maxOpenFiles, direct, fence, nonBlocking, onMount, isTemporary } = options;
  const valid =
    typeof root === 'string' &&
    (maxOpenFiles === undefined || (Number.isInteger(maxOpenFiles) && Number(maxOpenFiles) > 0)) &&
    (direct === undefined || typeof direct === 'boolean');
  if (!valid) {
    throw invalid(
      'options of a directory object store: root must be a path, maxOpenFiles a positive integer, direct a boolean',
    );
  }
  return new DirectoryObjectStore({
    root,
    ...(fence === undefined
      ? {}
      : { fileSystem: fencedFileSystem(new NodeFileSystem(), new Fence(fence as FenceData)) }),
    ...(maxOpenFiles === undefined ? {} : { maxOpenFiles: Number(maxOpenFiles) }),
    ...(direct === undefined ? {} : { direct }),
    ...(onMount === true ? { fileSystem: new MountFileSystem(root) } : {}),
    ...(nonBlocking === true ? { syncDirectory } : {}),
    ...(isTemporary === true ? { fileSystem: new NodeFileSystem(unsyncedPlatform), syncDirectory: undefined } : {}),
  });
}

/**
 * A directory as an object store that has been chosen and not opened. Processes of one machine may share it. The
 * directory is made when the store is opened, unless it is only looked at. It is as private as `store`, and root gives
 * it to `store`'s owner.
 */
export function describeDirectory(path: string, readOnly = false, store?: string): ObjectStoreComponent {
  const root = resolve(path);
  return {
    descriptor: describeDirectoryStore({ root }),
    open: () => {
      const fileSystem = new NodeFileSystem();
      // The dot makes a link tell of what it leads to.
      const isLinked = (): boolean =>
        fileSystem.statSync(root)?.kind === 'other' && fileSystem.statSync(root + sep + '.') !== undefined;
      if (!readOnly && !isLinked()) fileSystem.makeDirectorySync(root, store, modeLike(store));
      return Promise.resolve(new DirectoryObjectStore({ root, fileSystem, syncDirectory }));
    },
  };
}
