/**
 * A bounded set of files kept open for reading. Opening costs several system calls; a scan reads the same few objects
 * again and again. The least recently used file is closed when the bound is passed, after its readers have finished.
 */
import type { LRUCache } from 'lru-cache';
import { assert } from '../base/assert.ts';
import type { FileHandle, FileSystem } from '../base/file-system.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { notPlain } from './object-errors.ts';
import { addFileCache, descriptorLimit } from '../base/descriptors.ts';
import { lru } from '../base/lru.ts';

/** One cache takes at most this share of the descriptors of the process: the rest is for the application. */
export const LIMIT_SHARE: number = 1 / 16;

/** An object open for reading. Objects are immutable, so its size is asked for once. */
export interface OpenObject {
  readonly handle: FileHandle;
  readonly bytes: number;
}

interface Entry {
  readonly opening: Promise<OpenObject>;
  handle?: FileHandle;
  readers: number;
  retired: boolean;
  /** Resolves once the file is closed, or could not be opened. */
  readonly ended: Promise<void>;
  readonly end: () => void;
}

export class OpenHandles {
  readonly #fileSystem: FileSystem;
  readonly #direct: boolean;
  readonly #entries: LRUCache<string, Entry>;
  /** Every file that is open or opening, retired ones with readers included. */
  readonly #unclosed = new Set<Entry>();
  #closed = false;

  /** `direct`: past the page cache. */
  constructor(fileSystem: FileSystem, limit: number, direct = false) {
    assert(limit > 0, 'at least one handle stays open');
    this.#fileSystem = fileSystem;
    this.#entries = lru(Math.ceil(Math.min(limit, descriptorLimit() * LIMIT_SHARE)), {
      dispose: (entry) => {
        entry.retired = true;
        this.#closeWhenIdle(entry);
      },
    });
    addFileCache(this);
    this.#direct = direct;
  }

  /** Files held open. */
  get size(): number {
    return this.#entries.size;
  }

  /** Whether the file is held open, or about to be. */
  has(path: string): boolean {
    return this.#entries.has(path);
  }

  /** The file if it is open already. It may be closed as soon as the caller yields. */
  now(path: string): FileHandle | undefined {
    return this.#entries.get(path)?.handle;
  }

  /** Runs `read` with the file open. Rejects with the system's error when it cannot be opened. */
  async use<T>(path: string, read: (object: OpenObject) => Promise<T>): Promise<T> {
    if (this.#closed) throw new MillraceError('ERR_MILLRACE_CLOSED', 'the object store was closed');
    const entry = this.#entries.get(path) ?? this.#start(path);
    entry.readers += 1;
    try {
      const object = await entry.opening;
      entry.handle = object.handle;
      return await read(object);
    } finally {
      entry.readers -= 1;
      this.#closeWhenIdle(entry);
    }
  }

  /** Forgets a file that is about to be removed; an open one would keep its space. */
  retire(path: string): void {
    this.#entries.delete(path);
  }

  /** Closes the files that nobody is reading. Their descriptors are free when it returns. */
  closeIdle(): void {
    for (const [path, entry] of [...this.#entries]) {
      if (entry.readers > 0) continue;
      try {
        entry.handle?.closeSync();
      } catch {
        // Nothing was written through it.
      }
      this.#ended(entry);
      this.#entries.delete(path);
    }
  }

  /** Closes every file once its readers have finished. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#entries.clear();
    await Promise.all([...this.#unclosed].map((entry) => entry.ended));
  }

  #start(path: string): Entry {
    const opening = this.#open(path);
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    const entry: Entry = { opening, readers: 0, retired: false, ended, end };
    this.#unclosed.add(entry);
    this.#entries.set(path, entry);
    opening.catch(() => {
      // A file that could not be opened is asked for again next time: it may exist by then.
      if (this.#entries.peek(path) === entry) this.#entries.delete(path);
      this.#ended(entry);
    });
    return entry;
  }

  async #open(path: string): Promise<OpenObject> {
    const stat = this.#fileSystem.statSync(path);
    if (stat !== undefined && stat.kind !== 'file') throw notPlain(path, 'file');
    const handle = await this.#fileSystem.open(path, { access: 'read', direct: this.#direct });
    try {
      return { handle, bytes: handle.sizeSync() };
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  #closeWhenIdle(entry: Entry): void {
    if (!entry.retired || entry.readers > 0 || !this.#unclosed.has(entry)) return;
    // Nothing was written through this handle, so an error of its close loses nothing.
    const closing = entry.opening.then(({ handle }) => handle.close()).catch(() => undefined);
    void closing.then(() => this.#ended(entry));
  }

  #ended(entry: Entry): void {
    this.#unclosed.delete(entry);
    entry.end();
  }
}
