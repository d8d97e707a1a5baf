/**
 * The file `REPLICA`: the checksums of the latest points that this directory wrote, tried to write, or was restored
 * from. A copy of the directory lacks those that came after it was made, and so knows that it is behind.
 */
import { join } from 'node:path';
import type { FileSystem } from '../../base/file-system.ts';
import { readFileAtSync, replaceFileSync, writeWhole } from '../../base/whole-file.ts';
import { REPLICA_FILE } from '../directory/paths.ts';

const CHECKSUM_BYTES = 8;
const ENTRIES = 64;
const FILE_BYTES: number = ENTRIES * CHECKSUM_BYTES;

export class Lineage {
  readonly #fileSystem: FileSystem;
  readonly #path: string;
  #next = 0;

  constructor(fileSystem: FileSystem, root: string) {
    this.#fileSystem = fileSystem;
    this.#path = join(root, REPLICA_FILE);
  }

  get exists(): boolean {
    return this.#fileSystem.statSync(this.#path) !== undefined;
  }

  has(point: string): boolean {
    return this.#read().includes(point, 0, 'hex');
  }

  /** Forgets all other points. */
  begin(point: string): void {
    replaceFileSync(this.#fileSystem, this.#path, Buffer.concat([Buffer.from(point, 'hex')], FILE_BYTES));
  }

  /** Overwrites an entry other than that of `kept`, in place, so that a full disk does not stop the replica. */
  async add(point: string, kept: string | undefined): Promise<void> {
    if (!this.exists) this.begin(point);
    const bytes = this.#read();
    const keptAt = kept === undefined ? -1 : bytes.indexOf(kept, 0, 'hex');
    do this.#next = (this.#next + CHECKSUM_BYTES) % FILE_BYTES;
    while (this.#next === keptAt);
    bytes.write(point, this.#next, 'hex');
    const file = await this.#fileSystem.open(this.#path, { access: 'write' });
    try {
      await writeWhole(file, bytes, 0);
      await file.sync();
    } finally {
      await file.close();
    }
  }

  #read(): Buffer {
    const bytes = Buffer.alloc(FILE_BYTES);
    if (this.exists) readFileAtSync(this.#fileSystem, this.#path, bytes);
    return bytes;
  }
}
