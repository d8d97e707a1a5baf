/**
 * Room that a store keeps for itself: to trim or to delete a stream takes a few blocks of the manifest, which a store
 * that has filled its disk would not have. It is lent for the time of such a write, and what is left is taken back.
 */
import { join } from 'node:path';
import type { FileSystem } from '../../base/file-system.ts';
import { KIB } from '../../limits/limits.ts';
import { attempt, RESERVE_BYTES, RESERVE_FILE, resize } from '../directory/reserve-file.ts';

/** With less room than this beside the reserve, the disk is full. */
const MARGIN_BYTES: number = 16 * KIB;
/** Not all of it: another program may take whatever is free. */
const LOAN_BYTES: number = 256 * KIB;

/** What a job may write on a full disk. Its loan also covers the manifest. */
export const JOB_OUTPUT_BYTES: number = 320 * KIB;
const JOB_LOAN_BYTES: number = 512 * KIB;

/** The reserve of a store that is open for writing. Its own failures are ignored: the next write reports the disk's. */
export class Reserve {
  readonly #path: string;
  readonly #fileSystem: FileSystem;
  readonly #freeBytes: () => number;
  /** Only a write tells of a quota, so one is tried first, and again for as long as it fails. */
  #isSuspect = true;
  #borrowers = 0;
  #isLentToJob = false;

  /** `free`: bytes that the file system reports as free. */
  constructor(fileSystem: FileSystem, root: string, free: () => number) {
    this.#path = join(root, RESERVE_FILE);
    this.#fileSystem = fileSystem;
    this.#freeBytes = free;
  }

  /** Whether a write to the manifest, small or of `bytes`, might find no room. Free room refills the reserve first. */
  isFull(bytes = 0): boolean {
    if (this.#borrowers > 0) return true;
    const neededBytes = MARGIN_BYTES + bytes;
    if (this.#isSuspect || this.#freeBytes() < neededBytes) this.#isSuspect = !this.#probe(neededBytes);
    return this.#isSuspect;
  }

  /** Whether half of the reserve is used up. */
  isLow(): boolean {
    const size = this.#size();
    return size !== undefined && size + (this.#borrowers > 0 ? LOAN_BYTES : 0) < RESERVE_BYTES / 2;
  }

  /** Runs `work`, on a full disk with room from the reserve. */
  async lend<T>(work: () => Promise<T>): Promise<T> {
    if (!this.isFull()) return work();
    return this.#loan(this.#borrowers === 0 ? LOAN_BYTES : 0, work);
  }

  /** Whether a job is running on a loan. */
  get isLentToJob(): boolean {
    return this.#isLentToJob;
  }

  /** Whether the disk is too full for the smallest jobs. */
  isShortForJob(): boolean {
    return this.isFull(JOB_LOAN_BYTES);
  }

  /** Runs a job that frees more than it writes, one at a time. `undefined` when too little of the reserve is left. */
  async lendToJob<T>(job: () => Promise<T>): Promise<T | undefined> {
    if (!this.isShortForJob()) return job();
    if (this.isLow()) return undefined;
    this.#isLentToJob = true;
    return this.#loan(JOB_LOAN_BYTES, job).finally(() => {
      this.#isLentToJob = false;
    });
  }

  async #loan<T>(bytes: number, work: () => Promise<T>): Promise<T> {
    this.#resize((size) => Math.max(0, size - bytes));
    this.#borrowers += 1;
    try {
      return await work();
    } finally {
      this.#borrowers -= 1;
      if (this.#borrowers === 0) this.#resize(() => RESERVE_BYTES);
    }
  }

  /** Whether the file can grow by so much. */
  #probe(bytes: number): boolean {
    const kept = this.#size() === undefined ? 0 : RESERVE_BYTES;
    try {
      return resize(this.#fileSystem, this.#path, kept + bytes);
    } catch {
      return true;
    } finally {
      if (kept === 0) attempt(() => this.#fileSystem.removeSync(this.#path));
      else this.#resize((size) => Math.min(size, kept));
    }
  }

  #resize(wanted: (size: number) => number): void {
    const size = this.#size();
    if (size !== undefined) attempt(() => resize(this.#fileSystem, this.#path, wanted(size)));
  }

  #size(): number | undefined {
    return attempt(() => this.#fileSystem.statSync(this.#path)?.size);
  }
}
