/**
 * Deletes garbage from the object store. An object normally waits for its grace period. It goes earlier if a deletion
 * deadline requires that, or if the garbage exceeds the *allowance*, the number of bytes that may wait on a local disk.
 */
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

/** The collector deletes objects in *batches* of at most this many. */
export const DELETE_AT_ONCE = 1_000;
/**
 * Each batch skips the objects that earlier ones failed to delete, but has to fetch their keys from the coordinator. So
 * after about this many, the next batch starts again with the oldest.
 */
const PASSED_MAX = 20_000;
/** The allowance of an object store in a directory, while the disk has room. */
export const ALLOWANCE_BYTES: number = 128 * MIB;

export interface CollectorCounters {
  /** The number of objects that are certainly gone. */
  deleted: number;
  /** The number of deletions that the object store did not confirm. The collector tries them again. */
  unconfirmed: number;
}

/**
 * Limits deletion in a store that cannot prove that it owns the location of its objects. Another copy of the store may
 * still need the older objects there.
 */
export interface Restriction {
  /** Why the store may not be the owner. It is `undefined` for the owner. */
  readonly doubt: MillraceError | undefined;
  /**
   * Whether the store is the owner. This can be true despite a `doubt`: a store that was restored from its replica may
   * own the location, but still deletes nothing before its user's first change or `compact()`.
   */
  readonly isOwner: boolean;
  /**
   * Each object's key contains a sequence number. The objects with numbers below this one are from before the store's
   * own writes, and the collector keeps them. It is 0 without a `doubt`.
   */
  readonly keptBelow: number;
  /** Checks the ownership again, and updates the fields above. */
  review(): Promise<void>;
}

/** Whether a store may delete every object that it no longer needs, and what it keeps otherwise. */
export interface OwnershipStats {
  /**
   * False while it cannot prove that it owns their location: it then deletes only what it has written itself. Also
   * false once another store has taken over its replica, which stops this one.
   */
  readonly isOwner: boolean;
  /** Bytes of obsolete objects that stay because the store is not the owner, as of the latest round of housekeeping. */
  readonly keptBytes: number;
  /** Milliseconds past the most overdue deletion deadline of an obsolete object, whatever keeps it; 0 without one. */
  readonly deadlineOverdue: number;
}

const NOTHING_KEPT = { objects: 0, bytes: 0 };

export class Collector {
  readonly counters: CollectorCounters = { deleted: 0, unconfirmed: 0 };
  /** The keys of objects that must not be deleted until the replica has copied them. */
  readonly pinned: Set<string> = new Set();
  /** Called when `deadline` may have changed, so that `Deletion` can adjust its timer. */
  onDeadline: () => void = () => undefined;
  /** Called when objects that were due could not be deleted. The next round tries them again. */
  onFailure: (error: unknown) => void = () => undefined;
  readonly #coordinator: Coordinator;
  readonly #objects: ObjectStore;
  readonly #allowanceBytes: () => number;
  readonly #restriction: Restriction | undefined;
  readonly #grace: Grace | undefined;
  /** Only with `#grace`: the latest summary of the garbage, and the grace period that deadlines leave for it. */
  #waiting: (GarbageSurvey & { readonly grace: number }) | undefined;
  /** The garbage that the restriction forbids this store to delete. */
  #kept = NOTHING_KEPT;
  #overdue = 0;
  #deadline = Infinity;
  #undeleted: MillraceError | undefined;
  #isFailing = false;
  /** How many of the oldest due objects could not be deleted. The next batch starts with the objects after them. */
  #passed = 0;
  /**
   * Counts the deadlines given to `heed`. If it changes while the coordinator is asked for the shortest deadline, the
   * answer may lack the newest one.
   */
  #heeded = 0;
  #isClosing = false;
  /** The number of callers of `hold`, such as backups, that have not released it. Nothing is deleted meanwhile. */
  #holders = 0;
  /** Runs one deletion at a time. Concurrent ones would pick the same objects, and `hold` must wait for them all. */
  readonly #deletions = new Turns();
  /** The deletion that `prompt` has queued and that has not started yet. Further calls share it. */
  #prompted: Promise<void> | undefined;

  /**
   * `allowanceBytes` returns the current allowance. If `grace` is given, it replaces the coordinator's grace period.
   * Garbage is then deleted early only for deletion deadlines, and never because it exceeds the allowance.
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

  /** The length of the constructor's `grace`, before deletion deadlines shorten it. */
  get grace(): number | undefined {
    return this.#grace?.length;
  }

  /** The shortest deletion deadline of any stream or any waiting garbage, in milliseconds, or `Infinity`. */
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

  /** Takes note of the deletion deadline in a stream's new config. */
  heed({ deletionDeadline = Infinity }: StreamConfig): void {
    if (deletionDeadline === Infinity) return;
    this.#heeded += 1;
    this.#setDeadline(Math.min(this.#deadline, deletionDeadline));
  }

  /** Asks the coordinator for deadlines, which may have been set before this store opened or by another process. */
  async survey(): Promise<void> {
    await this.#early(false);
  }

  /** Deletes garbage while it exceeds the allowance. It never rejects, and leaves what fails to the next round. */
  prompt(): Promise<void> {
    if (this.#grace !== undefined) return Promise.resolve();
    this.#prompted ??= detached(() =>
      this.#deletions
        .take(async () => {
          this.#prompted = undefined;
          while (await this.#hasExcess(this.#allowanceBytes())) {
            // Any commit may call `prompt`, which would report a lasting failure far too often. So only the rounds
            // repeat the report.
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

  /**
   * Deletes up to `atOnce` objects that are due, and returns how many are gone. If `hurried` is true, garbage whose
   * grace period a deletion deadline shortens is due at once.
   */
  async collect(atOnce: number, hurried: boolean): Promise<number> {
    if (this.#restriction?.doubt !== undefined) await this.#restriction.review();
    const deleted = await this.#deletions.take(async () => {
      const count = await this.#delete(atOnce, hurried);
      // `#delete` measures `#overdue` before it deletes, and not at all during a `hold`. So it is measured here during
      // a `hold`, and if overdue objects may just have been deleted.
      if (this.#holders > 0 || (count > 0 && this.#overdue > 0)) await this.survey();
      return count;
    });
    const error = this.#whyKept();
    if (error !== undefined) this.onFailure(error);
    return deleted;
  }

  /** Lowers a finite allowance to zero as the store closes, because no later process may come to delete the garbage. */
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
    // The *witness* is the garbage object with the strictest deadline, which shortens the grace period of all garbage.
    // Its stream may be gone, so once the coordinator forgets the witness, no process may know of that deadline any
    // more. So its deletion is not recorded until the other due garbage is gone.
    const witness = error === undefined && keys.length < atOnce ? 0 : this.#waiting?.strictest;
    const confirmed = witness ? gone.filter((key) => parseObjectKey(key)?.number !== witness) : gone;
    this.counters.deleted += confirmed.length;
    this.counters.unconfirmed += keys.length - gone.length;
    await this.#coordinator.confirmDeleted(confirmed);
    return gone.length;
  }

  /**
   * Returns the keys of due objects. Successive calls rotate through them, so that objects which cannot be deleted do
   * not block newer ones.
   */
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

  /**
   * Returns the keys of objects to delete before their grace period ends. It also updates `deadline`, and the figures
   * for kept and overdue garbage.
   */
  async #early(hurried: boolean): Promise<string[]> {
    const heeded = this.#heeded;
    const deadline = (await this.#coordinator.streamRules()).shortestDeadline;
    const learn = (shortest: number): void =>
      this.#setDeadline(heeded === this.#heeded ? shortest : Math.min(shortest, this.#deadline));
    if (this.#grace !== undefined) {
      // A long grace period keeps the objects that a backup or a dump of PostgreSQL refers to. Neither refers to an
      // object that was never committed, so such objects get the default grace period.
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

  /**
   * Lists the garbage that this store may delete. Garbage that the restriction keeps is only counted, so that its
   * deadlines do not make the rounds more frequent, and its bytes do not use up the allowance.
   */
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
