/**
 * Room that a store keeps for itself: to trim or to delete a stream takes a few blocks of the manifest, which a store
 * that has filled its disk would not have. It is lent for the time of such a write, and what is left is taken back.
 */
import { join } from 'node:path';
import { attempt } from '../../base/any-error.ts';
import { changeFile } from '../../base/file-changes.ts';
import { queueMicrotask } from '../../base/event-loop.ts';
import type { FileSystem } from '../../base/file-system.ts';
import { Turns } from '../../base/turns.ts';
import { KIB, MIB } from '../../limits/limits.ts';
import { extend, RESERVE_BYTES, RESERVE_FILE, resize } from '../directory/reserve-file.ts';

/** With less room than this beside the reserve, the disk is full. */
const MARGIN_BYTES: number = 16 * KIB;
/** Not all of it: another program may take whatever is free. */
const LOAN_BYTES: number = 256 * KIB;
/** More than a trim or a deletion takes in the manifest's log. Very many at once need a larger loan. */
const CHANGE_BYTES = 32;

/** A job's least loan, and by how much its loan exceeds what it writes. */
const JOB_LOAN_BYTES: number = 512 * KIB;
const JOB_SLACK_BYTES: number = 64 * KIB;

/** More than can be written to a disk between two microtasks, or by all the changes of one. */
const AMPLE_BYTES: number = 256 * MIB;

const GROW_STEP_BYTES: number = MIB;
const SHRINK_STEP_BYTES: number = 16 * MIB;

/** The reserve of a store that is open for writing. Its own failures are ignored: the next write reports the disk's. */
export class Reserve {
  readonly freeBytes: () => number;
  readonly #path: string;
  readonly #fileSystem: FileSystem;
  /** Only a write tells of a quota, so one is tried first, and again for as long as it fails. */
  #isSuspect = true;
  #hasFailedToGrow = false;
  #wasAmple: boolean = false;
  /** Its size when nothing is lent or used up. */
  #wholeBytes: number;
  /** Changes under way, those of them that borrow, and their loan. */
  #changes = 0;
  #borrowers = 0;
  #lentBytes = 0;
  /** The loan of the running job, and the free room that is not part of it. */
  #job: { readonly lentBytes: number; spareBytes: number } | undefined;
  /** For resizing in steps. The file must not be shrunk while a step is being written. */
  readonly #turns = new Turns();
  #writing: Promise<boolean> | undefined;

  /** `free`: bytes that the file system reports as free. */
  constructor(fileSystem: FileSystem, root: string, free: () => number) {
    this.#path = join(root, RESERVE_FILE);
    this.#fileSystem = fileSystem;
    this.freeBytes = free;
    this.#wholeBytes = Math.max(RESERVE_BYTES, this.bytes);
  }

  /** What it holds now. */
  get bytes(): number {
    return this.#size() ?? 0;
  }

  /** Whether a write to the manifest, small or of `bytes`, might find no room. Free room refills the reserve first. */
  isFull(bytes = 0): boolean {
    if (this.#borrowers > 0) return true;
    const neededBytes = MARGIN_BYTES + bytes;
    if (this.#job !== undefined) return Math.min(this.#job.spareBytes, this.freeBytes()) < neededBytes;
    if (this.#writing !== undefined) return this.#isSuspect || this.freeBytes() < neededBytes;
    if (this.#isSuspect || this.freeBytes() < neededBytes) this.#isSuspect = !this.#probe(neededBytes);
    return this.#isSuspect;
  }

  /** Whether the disk is far from full. Callers that run together share one look at it. */
  isAmple(): boolean {
    if (!this.#wasAmple && this.freeBytes() >= AMPLE_BYTES) {
      this.#wasAmple = true;
      queueMicrotask(() => (this.#wasAmple = false));
    }
    return this.#wasAmple && !this.#isSuspect && this.#borrowers === 0 && this.#job === undefined;
  }

  /** Whether changes that free nothing have used up their part: half of the least reserve. */
  isLow(): boolean {
    const size = this.#size();
    const lentBytes = this.#lentBytes + (this.#job?.lentBytes ?? 0);
    return size !== undefined && size + lentBytes < this.#wholeBytes - RESERVE_BYTES / 2;
  }

  /** Runs `work`, on a full disk with room from the reserve. */
  async lend<T>(work: () => Promise<T>): Promise<T> {
    this.#changes += 1;
    try {
      const bytes = this.#changes * CHANGE_BYTES;
      const isShort = this.isFull() || (bytes > MARGIN_BYTES && this.freeBytes() < bytes);
      return await (isShort ? this.#loan(work) : work());
    } finally {
      this.#changes -= 1;
    }
  }

  /** Whether a job is running on a loan. */
  get isLentToJob(): boolean {
    return this.#job !== undefined;
  }

  /** A flush has written so much, which must not come out of a job's loan. */
  noteFlush(bytes: number): void {
    if (this.#job !== undefined) this.#job.spareBytes -= bytes;
  }

  /** Whether the disk is too full for a job that the reserve has room for. */
  isShortForJob(): boolean {
    return this.isFull(JOB_LOAN_BYTES) || this.freeBytes() < this.#wholeBytes - RESERVE_BYTES;
  }

  /** What a job may write, with the reserve and the free room. */
  jobBytes(): number {
    const bytes = (this.isFull() ? 0 : Math.max(0, this.freeBytes() - JOB_SLACK_BYTES)) + this.bytes;
    return bytes < JOB_LOAN_BYTES ? 0 : Math.max(JOB_LOAN_BYTES, bytes - LOAN_BYTES) - JOB_SLACK_BYTES;
  }

  /** Runs a job that frees more than the `bytes` that it writes, one at a time. `undefined` when they do not fit. */
  async lendToJob<T>(job: () => Promise<T>, bytes = 0): Promise<T | undefined> {
    const lentBytes = Math.max(JOB_LOAN_BYTES, bytes + JOB_SLACK_BYTES);
    try {
      return (await this.#turns.take(() => this.#setAside(lentBytes))) ? await job() : undefined;
    } finally {
      await this.#turns.take(async () => {
        await this.#fill(this.#wholeBytes, JOB_SLACK_BYTES);
        await this.#shrink(this.#wholeBytes);
        this.#job = undefined;
        if (this.#borrowers > 0) return;
        this.#takeBack();
      });
    }
  }

  /** Grows towards `bytes` while `spareBytes` stay free. */
  growTo(bytes: number, spareBytes: number): Promise<void> {
    return this.#turns.take(async () => {
      if (bytes <= Math.max(RESERVE_BYTES, this.bytes) || this.isLentToJob || this.#hasFailedToGrow) return;
      const before = this.bytes;
      const isWritten = await this.#fill(bytes, spareBytes);
      // The free room was not there, as under a quota: what is left of it belongs to the appends.
      if (!isWritten) await this.#shrink(before);
      this.#hasFailedToGrow = !isWritten;
      this.#wholeBytes = Math.max(this.#wholeBytes, this.bytes);
    });
  }

  /** Also during a job, whose loan is then taken back only up to `bytes`. */
  shrinkTo(bytes: number): Promise<void> {
    this.#wholeBytes = Math.min(this.#wholeBytes, bytes);
    return this.#turns.take(() => this.#shrink(bytes));
  }

  /** Free room that the job needs passes through the file, which proves that it is there. */
  async #setAside(lentBytes: number): Promise<boolean> {
    await this.#fill(lentBytes, JOB_SLACK_BYTES);
    if (this.bytes < lentBytes) return false;
    this.#job = { lentBytes, spareBytes: this.isFull() ? 0 : this.freeBytes() };
    await this.#shrink(this.bytes - lentBytes);
    return true;
  }

  async #loan<T>(work: () => Promise<T>): Promise<T> {
    this.#borrowers += 1;
    try {
      while (this.#writing !== undefined) await this.#writing;
      if (this.#lentBytes < MARGIN_BYTES + this.#borrowers * CHANGE_BYTES) {
        this.#lentBytes += LOAN_BYTES;
        this.#resize((size) => Math.max(0, size - LOAN_BYTES));
      }
      return await work();
    } finally {
      this.#borrowers -= 1;
      if (this.#borrowers === 0) this.#takeBack();
    }
  }

  /** Not while a job or a step is being written: this may take the last byte for a moment. */
  #takeBack(): void {
    if (this.isLentToJob || this.#writing !== undefined) return;
    this.#resize((size) => Math.max(RESERVE_BYTES, size, Math.min(this.#wholeBytes, size + this.#lentBytes)));
    this.#lentBytes = 0;
  }

  /** Grows towards `bytes` while `spareBytes` stay free, besides a loan. False when a write has failed. */
  async #fill(bytes: number, spareBytes: number): Promise<boolean> {
    let zeros: Uint8Array | undefined;
    for (;;) {
      const length = Math.min(GROW_STEP_BYTES, bytes - this.bytes, this.freeBytes() - spareBytes - this.#lentBytes);
      if (length <= 0) return true;
      zeros ??= new Uint8Array(GROW_STEP_BYTES);
      if (!(await this.#step(extend(this.#fileSystem, this.#path, zeros.subarray(0, length))))) return false;
    }
  }

  async #shrink(bytes: number): Promise<void> {
    for (let excess = this.bytes - bytes; excess > 0; excess -= SHRINK_STEP_BYTES) {
      const size = Math.max(0, this.bytes - Math.min(excess, SHRINK_STEP_BYTES));
      const shrunk = changeFile(this.#fileSystem, { type: 'truncate', path: this.#path, size });
      await this.#step(
        shrunk.then(
          () => true,
          () => false,
        ),
      );
    }
  }

  async #step(writing: Promise<boolean>): Promise<boolean> {
    const isWritten = await (this.#writing = writing);
    this.#writing = undefined;
    if (this.#borrowers === 0 && this.#lentBytes > 0) this.#takeBack();
    return isWritten;
  }

  /** Whether the file can grow by so much. */
  #probe(bytes: number): boolean {
    const kept = this.#size() === undefined ? 0 : Math.max(RESERVE_BYTES, this.bytes);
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
