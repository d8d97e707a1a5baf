/**
 * Which objects a store that does not own its location has written itself: no other copy can need those. They are the
 * ones from a number on, and a note tells that number to later processes. See `docs/internals/formats/store.md`.
 */
import { join } from 'node:path';
import { attempt } from '../../base/any-error.ts';
import { changeFile } from '../../base/file-changes.ts';
import type { FileSystem } from '../../base/file-system.ts';
import { readSmallFileSync } from '../../base/whole-file.ts';
import { flat } from '../../base/write-text.ts';
import type { ObjectCoordinator } from '../../coordinator/coordinator.ts';
import { formatObjectKey, parseObjectKey } from '../../coordinator/object-key.ts';
import type { ObjectStore } from '../../object/object-store.ts';
import { WRITTEN_FILE } from '../directory/paths.ts';
import { putOnce } from './claim-objects.ts';

/** The era, the first own number, and the number and nonce of a key that was reserved in that era. */
const NOTE = /^written-([0-9a-f]{32})-([1-9][0-9]{0,14})-([1-9][0-9]{0,14})-([0-9a-f]{1,12})$/;
const NOTE_BYTES_MAX = 128;

export interface OwnObjectsParts {
  readonly fileSystem: FileSystem;
  readonly coordinator: ObjectCoordinator;
  /** Keeps the note, as does the location with a key under `prefix`. A shared store has only that. */
  readonly directory: string | undefined;
  readonly objects: ObjectStore;
  readonly prefix: string;
}

export class OwnObjects {
  readonly #parts: OwnObjectsParts;
  #era: string | undefined;
  #firstNumber = Infinity;
  /** Notes of this era that have been judged or written here: the next one replaces them. */
  #notes = new Set<string>();

  constructor(parts: OwnObjectsParts) {
    this.#parts = parts;
  }

  /** `Infinity` if it has written none. */
  get firstNumber(): number {
    return this.#firstNumber;
  }

  /** Only for keys that the coordinator knows: other copies use the same numbers. */
  has(key: string): boolean {
    return (parseObjectKey(key)?.number ?? 0) >= this.#firstNumber;
  }

  /**
   * An era lasts while the metadata stays where it is and the location's latest claim is the same. What was written
   * before it, another copy may need. `listed` are the keys under the prefix.
   */
  async enter(era: string, listed: readonly string[]): Promise<void> {
    const { coordinator, directory, prefix } = this.#parts;
    if (era !== this.#era) [this.#era, this.#firstNumber, this.#notes] = [era, Infinity, new Set()];
    const there = listed.map((key) => key.slice(prefix.length)).filter((note) => NOTE.exec(note)?.[1] === era);
    // A clone has the same era and the same file: only the location shows that its original has gone on.
    const notes = directory === undefined || there.length > 0 ? there : this.#read(directory);
    for (const note of notes) {
      const [, noteEra, first, number, nonce = ''] = NOTE.exec(note) ?? [];
      if (noteEra !== era || this.#notes.has(note)) continue;
      // Metadata that was overwritten in place, as by rsync, has the original's objects under the same numbers.
      const [found] = await coordinator.classifyKeys([formatObjectKey(Number(number), Number.parseInt(nonce, 16))]);
      if (found !== 'unknown') this.#firstNumber = Math.min(this.#firstNumber, Number(first));
      this.#notes.add(note);
    }
  }

  /** Call it before keys are reserved, and the result with the first of them. That rejects if no note can be kept. */
  reserving(): (key: string) => Promise<void> {
    const era = this.#era;
    return async (key) => {
      const parts = parseObjectKey(key);
      if (era === undefined || era !== this.#era || parts === undefined) return;
      this.#firstNumber = Math.min(this.#firstNumber, parts.number);
      await this.#write(`written-${era}-${this.#firstNumber}-${parts.number}-${parts.nonce.toString(16)}`);
    };
  }

  /** Without a note, fewer objects are deleted. */
  #read(directory: string): string[] {
    const path = join(directory, WRITTEN_FILE);
    return attempt(() => [readSmallFileSync(this.#parts.fileSystem, path, NOTE_BYTES_MAX).toString('latin1')]) ?? [];
  }

  async #write(note: string): Promise<void> {
    const { fileSystem, directory, objects, prefix } = this.#parts;
    const replaced = [...this.#notes];
    this.#notes.add(note);
    try {
      if (directory !== undefined) {
        await changeFile(fileSystem, {
          type: 'replace',
          path: join(directory, WRITTEN_FILE),
          bytes: Buffer.from(flat(note)),
        });
        // So that a trial which only compacts as it closes leaves no note there.
        if (replaced.length === 0) return;
      }
      await putOnce(objects, prefix + note, Buffer.from('millrace\n'));
    } catch (error) {
      this.#notes.delete(note);
      throw error;
    }
    for (const old of replaced) this.#notes.delete(old);
    if (replaced.length > 0) await objects.delete(replaced.map((old) => prefix + old));
  }
}
