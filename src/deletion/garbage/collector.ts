/** Deletes objects that nothing needs any more: after their grace, or earlier for space or a deletion deadline. */
import { detached } from '../../base/detached.ts';
import { Turns } from '../../base/turns.ts';
import type { Grace } from '../../compaction/view/grace.ts';
import { type GarbageSurvey, isKept } from '../../coordinator/garbage-survey.ts';
import { type Coordinator, COORDINATOR_TIMES_DEFAULT, type ObjectDescription } from '../../coordinator/coordinator.ts';
import { timeLeft } from '../../coordinator/object-deadline.ts';
import { parseObjectKey } from '../../coordinator/object-key.ts';
import { isMillraceError, type MillraceError } from '../../errors/millrace-error.ts';
import { MIB } from '../../limits/limits.ts';
import { checkedDelete } from '../../object/checked-delete.ts';
import type { ObjectStore } from '../../object/object-store.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import { earlyGarbage, shortenedGrace } from './garbage-plan.ts';

/** Objects deleted in one step. */
export const DELETE_AT_ONCE = 1_000;
/** How many objects that do not go a step may look past: it has to fetch their keys. */
const PASSED_MAX = 20_000;
/** Garbage in a directory that may wait for the default grace. */
export const ALLOWANCE_BYTES: number = 128 * MIB;

export interface CollectorCounters {
  /** Objects that are certainly gone, and answers that did not confirm it: those are asked for again. */
  deleted: number;
  unconfirmed: number;
}

/** What a store that does not own its object location may not delete. */
export interface Restriction {
  /** `undefined` for the owner. */
  readonly doubt: MillraceError | undefined;
  /** Also true for an owner whose deletions only wait. */
  readonly isOwner: boolean;
  /** Objects with lower numbers stay. */
  readonly keptBelow: number;
  /** Brings these up to date. */
  review(): Promise<void>;
}

/** Whether a store may delete every object that it no longer needs, and what it keeps otherwise. */
export interface OwnershipStats {
  /**
   * False while it cannot prove that it owns their location: it then deletes only what it has written itself. Also
   * false once it has stopped for another writer of its replica.
   */
  readonly isOwner: boolean;
  /** Bytes of obsolete objects that stay for that reason, as of the latest round of housekeeping. */
  readonly keptBytes: number;
  /** Milliseconds past the most overdue deletion deadline of an obsolete object, whatever keeps it; 0 without one. */
  readonly deadlineOverdue: number;
}

const NOTHING_KEPT = { objects: 0, bytes: 0 };

export class Collector {
  readonly counters: CollectorCounters = { deleted: 0, unconfirmed: 0 };
  /** Keys that stay until the replica has copied them. */
  readonly pinned: Set<string> = new Set();
  /** Called when `deadline` may have changed. The janitor sets it. */
  onDeadline: () => void = () => undefined;
  /** Called when objects that were due have not gone. They are tried again in the next round. */
  onFailure: (error: unknown) => void = () => undefined;
  readonly #coordinator: Coordinator;
  readonly #objects: ObjectStore;
  readonly #allowanceBytes: () => number;
  readonly #restriction: Restriction | undefined;
  readonly #grace: Grace | undefined;
  /** What is due under that grace, as of the latest look. */
  #waiting: (GarbageSurvey & { readonly grace: number }) | undefined;
  #kept = NOTHING_KEPT;
  #overdue = 0;
  #deadline = Infinity;
  #undeleted: MillraceError | undefined;
  #isFailing = false;
  /** How many of the oldest due objects were tried in vain: the next step takes those behind them first. */
  #passed = 0;
  /** Counts what `heed` has heard, which a deadline that was asked for before may lack. */
  #heeded = 0;
  #isClosing = false;
  /** Who wants objects to stay, though nothing in the store needs them any more. */
  #holders = 0;
  /** Deletions that overlap would ask for the same objects, and whoever holds them has to wait for all. */
  readonly #deletions = new Turns();
  /** The prompted deletion that has not started yet: further prompts join it. */
  #prompted: Promise<void> | undefined;

  /**
   * `allowanceBytes`: garbage that may wait now for the coordinator's grace.
   * `grace`: takes the place of the coordinator's, and only deadlines shorten it.
   */
  constructor(
    coordinator: Coordinator,
    objects: ObjectStore,
    allowanceBytes: () => number = () => Infinity,
    restriction?: Restriction,
    grace?: Grace,
  ) {
    this.#grace = grace;
    this.#coordinator = coordinator;
    this.#objects = objects;
    this.#allowanceBytes = allowanceBytes;
    this.#restriction = restriction;
  }

  get ownership(): OwnershipStats {
    const isOwner = this.#restriction?.isOwner ?? true;
    const { bytes } = this.#restriction?.doubt === undefined ? NOTHING_KEPT : this.#kept;
    return { isOwner, keptBytes: bytes, deadlineOverdue: this.#overdue };
  }

  /** The shortest deletion deadline of a stream or of waiting garbage, in milliseconds; `Infinity` without one. */
  get deadline(): number {
    return this.#deadline;
  }

  /** Why the latest deletion left objects that were due; `undefined` if it left none. */
  get undeleted(): MillraceError | undefined {
    return this.#undeleted ?? this.#whyKept();
  }

  /** Whether the disk is so full that less garbage than usual may wait. */
  get isTight(): boolean {
    return this.#allowanceBytes() < ALLOWANCE_BYTES;
  }

  /** A stream has this configuration from now on. */
  heed({ deletionDeadline = Infinity }: StreamConfig): void {
    if (deletionDeadline === Infinity) return;
    this.#heeded += 1;
    this.#setDeadline(Math.min(this.#deadline, deletionDeadline));
  }

  /** Learns the deadlines of streams that were configured before, or by another process. */
  async survey(): Promise<void> {
    await this.#early(false);
  }

  /** There may be more garbage than the allowance. Never rejects: what fails is left to the next round. */
  prompt(): Promise<void> {
    if (this.#grace !== undefined) return Promise.resolve();
    this.#prompted ??= detached(() =>
      this.#deletions
        .take(async () => {
          this.#prompted = undefined;
          while (await this.#hasExcess(this.#allowanceBytes())) {
            // Every commit prompts: repeating a failure is left to the rounds.
            if ((await this.#delete(DELETE_AT_ONCE, false, this.#isFailing)) === 0) return;
          }
        })
        .catch((error: unknown) => {
          if (!this.#isFailing) this.onFailure(error);
          this.#isFailing = true;
        }),
    );
    return this.#prompted;
  }

  /** Deletes what is due and returns how many objects went. `hurried`: garbage under a deadline gets no grace. */
  async collect(atOnce: number, hurried: boolean): Promise<number> {
    if (this.#restriction?.doubt !== undefined) await this.#restriction.review();
    const deleted = await this.#deletions.take(async () => {
      const count = await this.#delete(atOnce, hurried);
      // What is overdue must be known while objects are held, and must not include what has just gone.
      if (this.#holders > 0 || (count > 0 && this.#overdue > 0)) await this.survey();
      return count;
    });
    const error = this.#whyKept();
    if (error !== undefined) this.onFailure(error);
    return deleted;
  }

  /** No process may come back to delete it: from now on, garbage with an allowance gets none. */
  close(): void {
    this.#isClosing = true;
  }

  /** Deletes no object until the returned function is called. Resolves when no deletion is under way. */
  async hold(): Promise<() => void> {
    this.#holders += 1;
    await this.#deletions.take(() => Promise.resolve());
    return () => {
      this.#holders -= 1;
      void this.prompt();
    };
  }

  #whyKept(): MillraceError | undefined {
    return this.#kept.bytes > 0 ? this.#restriction?.doubt : undefined;
  }

  async #hasExcess(allowanceBytes: number): Promise<boolean> {
    if (allowanceBytes === Infinity) return false;
    return (await this.#coordinator.stats()).deletingBytes - this.#kept.bytes > allowanceBytes;
  }

  async #delete(atOnce: number, hurried: boolean, isQuiet: boolean = false): Promise<number> {
    if (this.#holders > 0) return 0;
    const early = await this.#early(hurried);
    const keys = [...new Set([...(await this.#due(atOnce)), ...early])]
      .filter((key) => !this.pinned.has(key))
      .slice(0, atOnce);
    if (keys.length === 0) {
      this.#undeleted = undefined;
      this.#isFailing = false;
      return 0;
    }
    const { gone, error } = await checkedDelete(this.#objects, keys).catch((refusal: unknown) => {
      this.#isFailing = true;
      if (!isQuiet && !isMillraceError(refusal, 'ERR_MILLRACE_CLOSED')) this.onFailure(refusal);
      throw refusal;
    });
    this.#passed = Math.max(0, this.#passed - gone.length);
    this.#undeleted = error;
    this.#isFailing = error !== undefined;
    if (error !== undefined && !isQuiet) this.onFailure(error);
    // Its row is all that shortens the grace of the other garbage, in any process. So it stays until that has gone.
    const witness = error === undefined && keys.length < atOnce ? 0 : this.#waiting?.strictest;
    const confirmed = witness ? gone.filter((key) => parseObjectKey(key)?.number !== witness) : gone;
    this.counters.deleted += confirmed.length;
    this.counters.unconfirmed += keys.length - gone.length;
    await this.#coordinator.confirmDeleted(confirmed);
    return gone.length;
  }

  /** Goes round all that are due, so that objects which never go hold back no newer ones. */
  async #due(atOnce: number): Promise<string[]> {
    const passed = this.#passed;
    const waiting = this.#waiting;
    const limit = this.#kept.objects + passed + atOnce;
    const keys = await (waiting === undefined
      ? this.#coordinator.objectsToDelete(limit)
      : this.#coordinator.oldestGarbage(waiting.grace, limit, waiting));
    const due = keys.filter((key) => !this.#keeps(key)).slice(0, passed + atOnce);
    this.#passed = due.length === passed + atOnce && passed < PASSED_MAX ? due.length : 0;
    return [...due.slice(passed), ...due.slice(0, passed)];
  }

  /** Keys that go before their grace has passed. Updates `deadline`, what is kept and what is overdue on the way. */
  async #early(hurried: boolean): Promise<string[]> {
    const heeded = this.#heeded;
    const deadline = (await this.#coordinator.streamRules()).shortestDeadline;
    const learn = (shortest: number): void =>
      this.#setDeadline(heeded === this.#heeded ? shortest : Math.min(shortest, this.#deadline));
    if (this.#grace !== undefined) {
      // No dump or backup refers to an object that was never committed, so those get the usual grace.
      const usual = COORDINATOR_TIMES_DEFAULT.deleteGrace;
      const survey = await this.#coordinator.surveyGarbage(usual, this.#restriction?.keptBelow ?? 0);
      learn(Math.min(deadline, survey.timeLeft));
      this.#kept = { objects: 0, bytes: survey.kept.bytes };
      this.#overdue = Math.max(0, survey.overdue, survey.kept.overdue);
      this.#waiting = { ...survey, grace: shortenedGrace(this.#grace, deadline, survey.timeLeft, hurried) };
      return survey.abandoned.filter((key) => !this.#keeps(key));
    }
    const { now, garbage } = await this.#garbage();
    learn(garbage.reduce((least, object) => Math.min(least, timeLeft(object)), deadline));
    const usual = this.#allowanceBytes();
    const allowanceBytes = this.#isClosing && usual < Infinity ? 0 : usual;
    return earlyGarbage(garbage, { now, allowanceBytes, deadline, hurried }).map(({ key }) => key);
  }

  #keeps(key: string): boolean {
    const keptBelow = this.#restriction?.keptBelow ?? 0;
    return keptBelow > 0 && isKept(key, keptBelow);
  }

  /** What may be deleted. The rest is only counted, so that it neither hastens the rounds nor uses the allowance. */
  async #garbage(): Promise<{ now: number; garbage: ObjectDescription[] }> {
    const { now, objects } = await this.#coordinator.stats();
    const all = objects.deleting === 0 ? [] : await this.#coordinator.listObjects({ state: 'deleting' });
    const garbage: ObjectDescription[] = [];
    const kept = { ...NOTHING_KEPT };
    for (const object of all) {
      if (!this.#keeps(object.key)) garbage.push(object);
      else {
        kept.objects += 1;
        kept.bytes += object.bytes;
      }
    }
    this.#kept = kept;
    this.#overdue = all.reduce((most, { rewriteBy = Infinity }) => Math.max(most, now - rewriteBy), 0);
    return { now, garbage };
  }

  #setDeadline(deadline: number): void {
    this.#deadline = deadline;
    this.onDeadline();
  }
}
