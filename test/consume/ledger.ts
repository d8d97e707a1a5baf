/**
 * What a consumer owes, given what its operator has done: each record is handled, a dead letter, or reported.
 * It knows only the manual. Where that allows two outcomes, as for a move after a crash, nothing is owed.
 */
import assert from 'node:assert/strict';

/** Milliseconds for which a record may stay overtaken without a copy, and a save interval. */
const COPIED_AFTER = 1_100;

export interface Job {
  readonly id: number;
  /** Its offset in the consumed stream, or its position in the consumed feed. */
  readonly place: number;
  readonly stream: string;
  readonly offset: number;
  /** `replay`: it had been settled before a move. */
  owed: 'run' | 'replay' | false;
  removal?: 'trimmed' | 'truncated';
  /** `must`: it has a copy, so a report is a loss. `void`: a feed does not use its copy. */
  copy?: 'must' | 'void' | undefined;
  /** Whether the last move went into the finished records behind it. */
  isBeforeMove?: boolean;
}

export interface Entries {
  /** By place. */
  jobs: Job[];
  /** Without either, the next start is that of a new consumer, which has missed nothing. */
  hasState: boolean;
  hasOffset: boolean;
  /** Whether the offset was moved, and the lowest offset that a truncation has freed, since a start has seen them. */
  isMoved?: boolean;
  truncatedAt?: number;
  /** So many have been counted. */
  deadLetters: number;
}

export class Ledger {
  entries: Entries = { jobs: [], hasState: false, hasOffset: false, deadLetters: 0 };
  /** The places that the last round has finished and saved. */
  #saved: number[] = [];
  #finished: number[] = [];
  /** For how long handlers had been running when a later job finished. */
  readonly #overtaken = new Map<Job, number>();

  get lastFinished(): number {
    return Math.max(-1, ...this.#saved, ...this.#finished);
  }

  jobOf(id: number): Job | undefined {
    return this.entries.jobs.find((job) => job.id === id);
  }

  appended(id: number, stream: string, offset: number): void {
    const { jobs } = this.entries;
    jobs.push({ id, place: jobs.length, stream, offset, owed: 'run' });
  }

  /** A round begins, or a stream's consumer goes on from its last save. */
  restarted(): void {
    this.#saved = [];
    this.#finished = [];
    this.#overtaken.clear();
  }

  /** A start has applied all moves and truncations. */
  caughtUp(): void {
    Object.assign(this.entries, { isMoved: false, truncatedAt: undefined });
  }

  handled(id: number, workTime: number): void {
    const job = this.jobOf(id);
    if (job === undefined) return;
    job.owed = false;
    this.#finished.push(job.place);
    for (const earlier of this.entries.jobs.slice(0, job.place))
      if (!this.#overtaken.has(earlier)) this.#overtaken.set(earlier, workTime);
  }

  deadLetter(id: number): void {
    const job = this.jobOf(id);
    if (job !== undefined) job.owed = false;
    this.entries.deadLetters += 1;
  }

  reported(from: number, to: number): void {
    const { jobs, isMoved, truncatedAt = Infinity } = this.entries;
    // After a move, and a trim up to the truncation, nothing tells which copies were truncated.
    const isHidden = isMoved === true && jobs[truncatedAt - 1]?.removal !== undefined;
    for (const job of jobs.slice(from, to)) {
      assert.ok(job.removal !== undefined, `job ${job.id} is reported, but was not removed`);
      assert.ok(
        !job.owed || job.copy !== 'must' || isHidden,
        `job ${job.id} is reported, although it had stayed overtaken`,
      );
      job.owed = false;
    }
  }

  stopped(workTime: number): void {
    this.#saved = this.#finished.splice(0);
    for (const [job, since] of this.#overtaken) if (job.owed && workTime >= since + COPIED_AFTER) job.copy ??= 'must';
  }

  /** `stored`: the offset before. */
  moved(to: number, stored: number): void {
    const isBack = to <= Math.max(this.lastFinished, stored);
    for (const job of this.entries.jobs) {
      if (job.place > to) this.#oweAgain(job);
      else if (!isBack || job.owed === 'replay') job.owed = false;
      job.isBeforeMove = job.place <= to && to > stored && job.removal === undefined;
    }
    this.#saved = this.#saved.filter((place) => place <= to);
    this.entries.hasOffset = this.entries.isMoved = true;
  }

  offsetDeleted(): void {
    for (const job of this.entries.jobs) {
      if (job.removal === undefined) this.#oweAgain(job);
      else job.owed = false;
    }
    this.entries.hasState = this.entries.hasOffset = false;
    this.restarted();
  }

  #oweAgain(job: Job): void {
    if (job.removal !== 'truncated') job.owed ||= 'replay';
    if (job.copy === 'must') job.copy = undefined;
  }

  trimmed(jobs: readonly Job[]): void {
    for (const job of jobs) {
      job.removal ??= 'trimmed';
      if (!this.entries.hasState && !this.entries.hasOffset) job.owed = false;
    }
  }

  /** Of the consumed stream, whose places are used again. */
  truncated(after: number): void {
    this.entries.jobs.length = after + 1;
    this.entries.truncatedAt = Math.min(this.entries.truncatedAt ?? Infinity, after + 1);
    if (after < 0) this.entries.hasOffset = false;
    const saved = this.#saved.filter((place) => place <= after);
    this.restarted();
    this.#saved = saved;
  }

  assertSettled(): void {
    for (const { id, place, owed, isBeforeMove } of this.entries.jobs) {
      const fault = owed === 'replay' ? 'is not replayed' : `is lost${isBeforeMove === true ? ' in a move back' : ''}`;
      assert.ok(!owed, `job ${id} at ${place} ${fault}`);
    }
  }
}
