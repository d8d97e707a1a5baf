/**
 * Whether compaction is paused: a file beside the manifest, and not an event in it, so that whoever may write to the
 * directory can pause the process that holds the lock.
 */
import { join } from 'node:path';
import { changeFile } from '../../base/file-changes.ts';
import type { FileSystem } from '../../base/file-system.ts';
import { isSystemError } from '../../base/system-error.ts';
import { writeFailure } from '../../errors/write-failure.ts';

/** Empty. */
const PAUSE_MARKER_NAME = 'COMPACTION-PAUSED';

export class PauseMarker {
  readonly #fileSystem: FileSystem;
  readonly #directory: string;

  constructor(fileSystem: FileSystem, directory: string) {
    this.#fileSystem = fileSystem;
    this.#directory = directory;
  }

  get isSet(): boolean {
    return this.#fileSystem.statSync(this.#path) !== undefined;
  }

  async set(paused: boolean): Promise<void> {
    try {
      if (paused) await this.#make();
      else await changeFile(this.#fileSystem, { type: 'remove', path: this.#path });
      await changeFile(this.#fileSystem, { type: 'syncDirectory', path: this.#directory });
    } catch (error) {
      throw writeFailure(this.#path, error);
    }
  }

  get #path(): string {
    return join(this.#directory, PAUSE_MARKER_NAME);
  }

  async #make(): Promise<void> {
    try {
      await changeFile(this.#fileSystem, { type: 'create', path: this.#path, mode: { access: 'create' } });
    } catch (error) {
      if (!isSystemError(error, 'EEXIST')) throw error;
    }
  }
}
