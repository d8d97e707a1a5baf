/**
 * The file `REPLICA`: the checksums of the latest points that this directory wrote, tried to write, or was restored
 * from. A copy of the directory lacks those that came after it was made, and so knows that it is behind. Each target
 * has a section, so that a start with a wrong one does not cost the right one. The nonce of its latest term is
 * among them until that has a point.
 */
import { join } from 'node:path';
import { changeFile, commitTo } from '../base/file-changes.ts';
import { nameOf } from './target/catalogue.ts';
import { checksumOf } from './target/point-format.ts';
import type { FileSystem } from '../base/file-system.ts';
import { readSmallFileSync } from '../base/whole-file.ts';
import { flat } from '../base/write-text.ts';
import type { ObjectStoreDescriptor } from '../object/object-store.ts';
import { REPLICA_FILE } from '../store/directory/paths.ts';

const CHECKSUM_BYTES = 8;
const ENTRIES = 64;
/** Its first entry is the checksum of the target's name. */
const SECTION_BYTES: number = ENTRIES * CHECKSUM_BYTES;
const FILE_BYTES_MAX: number = 16 * SECTION_BYTES;

/** Keeps only the names of the targets. It writes in place, so that a full disk does not stop it. */
export async function forgetPoints(fileSystem: FileSystem, root: string): Promise<void> {
  const path = join(root, REPLICA_FILE);
  const bytes = readSmallFileSync(fileSystem, path, FILE_BYTES_MAX);
  if (bytes.length === 0) return;
  for (let at = 0; at < bytes.length; at += SECTION_BYTES)
    bytes.subarray(at + CHECKSUM_BYTES, at + SECTION_BYTES).fill(0);
  await changeFile(fileSystem, { type: 'overwrite', path, bytes, syncs: true });
}

export class Lineage {
  readonly path: string;
  readonly #fileSystem: FileSystem;
  readonly #target: string;
  #next = 0;

  constructor(fileSystem: FileSystem, root: string, target: ObjectStoreDescriptor) {
    this.#target = checksumOf(Buffer.from(flat(nameOf(target))));
    this.#fileSystem = fileSystem;
    this.path = join(root, REPLICA_FILE);
  }

  get exists(): boolean {
    return this.#fileSystem.statSync(this.path) !== undefined;
  }

  /** Whether any of them was in this target. */
  get isOfTarget(): boolean {
    return this.has(this.#target);
  }

  has(point: string): boolean {
    return this.#read().includes(point, 0, 'hex');
  }

  /** Forgets all other points but those in the sections of `others` that fit. */
  begin(point: string, others: Uint8Array = new Uint8Array(0)): Promise<void> {
    const section = Buffer.concat([Buffer.from(flat(this.#target + point), 'hex')], SECTION_BYTES);
    const bytes = Buffer.concat([section, others]).subarray(0, FILE_BYTES_MAX);
    return changeFile(this.#fileSystem, { type: 'replace', path: this.path, bytes });
  }

  /** Overwrites an entry other than that of `kept`, in place, so that a full disk does not stop the replica. */
  async add(point: string, kept: string | undefined): Promise<void> {
    if (!this.isOfTarget) await this.begin(point, this.#read());
    const all = this.#read();
    const position = all.indexOf(this.#target, 0, 'hex');
    const bytes = Buffer.concat([all.subarray(position)], SECTION_BYTES);
    const keptAt = kept === undefined ? -1 : bytes.indexOf(kept, 0, 'hex');
    do this.#next = (this.#next + CHECKSUM_BYTES) % SECTION_BYTES;
    while (this.#next === 0 || this.#next === keptAt);
    bytes.write(flat(point), this.#next, 'hex');
    const file = await this.#fileSystem.open(this.path, { access: 'write', isHandedOver: true });
    try {
      await commitTo(this.#fileSystem, file, bytes, position);
    } finally {
      await file.close();
    }
  }

  #read(): Buffer {
    return readSmallFileSync(this.#fileSystem, this.path, FILE_BYTES_MAX);
  }
}
