/**
 * Tells the reader of a store without a WAL how much of the manifest's log is on disk. Only the last block can be in
 * doubt, because the writer syncs each block before it writes the next. The reader syncs the log itself. If that fails,
 * it leaves out exactly that block: it limits reading to one byte less than the log's size, which makes the block look
 * torn.
 */
import { messageOf } from '../../base/any-error.ts';
import type { FileHandle } from '../../base/file-system.ts';
import { isFailedSync, isOnlyCached, syncAsReader } from '../reader-sync.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import { type LoadedManifest, loadManifest } from '../../coordinator/manifest/manifest.ts';
import type { ManifestPlace } from '../../coordinator/manifest/place.ts';

export class DurableLog {
  readonly #fileSystem: ManifestPlace['fileSystem'];
  /**
   * The log whose sync has failed, and its size then. It is not synced again at that size, because a second sync could
   * report success although the data was never written.
   */
  #failed: { readonly path: string; readonly size: number } | undefined;
  #hasWarnedOfRefusal = false;

  constructor(fileSystem: ManifestPlace['fileSystem']) {
    this.#fileSystem = fileSystem;
  }

  async load(place: ManifestPlace): Promise<LoadedManifest> {
    const loaded = await this.#loadOrLimit(place);
    if (typeof loaded !== 'number') return loaded;
    return loadManifest(place, 'read', loaded).catch((error: unknown) => {
      // Since the first load, a writer has opened and closed the store. Closing records where the log ends, and a load
      // that stops before that end reports corruption. So the whole log is loaded.
      if (isMillraceError(error, 'ERR_MILLRACE_MANIFEST_CORRUPT')) return loadManifest(place, 'read');
      throw error;
    });
  }

  /** Syncs what the log has gained. Resolves with the position up to which it may be applied. */
  async limit({ logHandle, replay }: LoadedManifest): Promise<number> {
    const size = logHandle.sizeSync();
    return !(await replay.hasNext(size)) || (await this.#sync(logHandle, size)) ? size : size - 1;
  }

  /**
   * Loads the manifest. If its last block turns out not to be durable, this returns the limit for a second load
   * instead, because a state cannot undo a block. The second load is left to the caller, so that the first state can be
   * garbage collected: the heap may not hold both.
   */
  async #loadOrLimit(place: ManifestPlace): Promise<LoadedManifest | number> {
    const loaded = await loadManifest(place, 'read');
    const { logHandle, replay } = loaded;
    const size = replay.end.position;
    if (replay.isEndSynced) return loaded;
    if (await this.#sync(logHandle, size)) {
      // A sync does not report a failure from before this process opened the file, so the last block is also read
      // directly from the disk and compared with the page cache.
      if (!(await isOnlyCached(this.#fileSystem, logHandle, replay.lastBlock, size))) return loaded;
      this.#fail(logHandle, size, 'it is only in the page cache');
    }
    await logHandle.close();
    return size - 1;
  }

  /**
   * Syncs the log, and returns false if the disk has failed. After any other error, as when this process is not allowed
   * to sync, it warns once and returns true, so that the store stays readable.
   */
  async #sync(file: FileHandle, size: number): Promise<boolean> {
    if (this.#failed?.path === file.path && this.#failed.size === size) return false;
    try {
      await syncAsReader(this.#fileSystem, file);
    } catch (error) {
      if (isFailedSync(error)) {
        // The size is measured again, because the error may belong to a block that was written during the sync.
        this.#fail(file, file.sizeSync(), messageOf(error));
        return false;
      }
      const message = `${file.path} cannot be synced, so a commit may appear before it is durable: ${messageOf(error)}`;
      if (!this.#hasWarnedOfRefusal) warn('MILLRACE_MANIFEST_UNSYNCED', message);
      this.#hasWarnedOfRefusal = true;
    }
    return true;
  }

  #fail({ path }: FileHandle, size: number, reason: string): void {
    const message = `the last commit in ${path} may not be on disk, and appears once another follows it: ${reason}`;
    if (this.#failed?.path !== path) warn('MILLRACE_MANIFEST_UNSYNCED', message);
    this.#failed = { path, size };
  }
}
