/** The commits of all groups. One change runs at a time, and the commits that arrive meanwhile share the next. */
import { messageOf } from '../../../base/any-error.ts';
import { finishesWithin } from '../../../base/bounded-wait.ts';
import { Turns } from '../../../base/turns.ts';
import { isMillraceError } from '../../../errors/millrace-error.ts';
import type { Store } from '../../../index.ts';
import { KafkaError } from '../errors.ts';
import type { Commit, CommitKey } from './format.ts';
import { COMMIT_BYTES_MAX, type CommitParts, Ledger } from './ledger.ts';
import { CommitLog } from './log.ts';
import { CHECKPOINT_STREAM, LOG_STREAM, recoverCommits } from './recovery.ts';
import type { CommitTable } from './table.ts';

const SWEEP_INTERVAL_MIN = 100;
const SWEEP_INTERVAL_MAX = 60_000;
const RELOAD_DELAY = 5_000;
/** How long the listener's start and end wait for the commits. */
const PATIENCE = 5_000;
/** Kafka's `offsets.commit.timeout.ms`. A member's heartbeats queue behind its commit. */
const COMMIT_TIMEOUT = 5_000;

/** What a closed listener still writes. Only a shared store has a lease to refuse it. */
const lastWrites = new WeakMap<Store, Promise<void>>();

interface Round {
  readonly commits: Set<readonly Commit[]>;
  readonly done: Promise<ReadonlySet<Commit>>;
}

interface Deletion {
  readonly groups: Set<string>;
  readonly done: Promise<void>;
}

export interface OffsetParts extends CommitParts {
  readonly commits: Commits;
}

/** Methods throw and reject with `KafkaError`. */
export class Commits {
  readonly #parts: CommitParts;
  readonly #maxBytes: number;
  readonly #turns = new Turns();
  /** Each group's latest commit, until it is answered. */
  readonly #unanswered = new Map<string, Promise<unknown>>();
  #ledger: Ledger | undefined;
  /** Why there is no ledger. */
  #refusal = new KafkaError('COORDINATOR_LOAD_IN_PROGRESS');
  /** The round that has not begun yet. */
  #gathering: Round | undefined;
  /** The same for deletions of groups. */
  #deleting: Deletion | undefined;
  /** Groups that have gained or lost members since the last round. */
  #changed = new Set<string>();
  #cancelTimer: (() => void) | undefined;
  #isClosed = false;

  /** Never rejects: without its commits, a broker still serves records. */
  static async open(parts: CommitParts, maxBytes: number = COMMIT_BYTES_MAX): Promise<Commits> {
    const commits = new Commits(parts, maxBytes);
    await finishesWithin(commits.#tend(), PATIENCE, parts.context.timers);
    return commits;
  }

  private constructor(parts: CommitParts, maxBytes: number) {
    this.#parts = parts;
    this.#maxBytes = maxBytes;
    parts.groups.onOccupancy = (group) => {
      if (this.#ledger === undefined || this.#isClosed) return;
      this.#changed.add(group);
      // After a failure, the next sweep records the state.
      if (!this.#isStandby) this.commit([]).catch(() => undefined);
    };
  }

  /** Throws while the commits cannot be read. `groups` and `protocolType` then know of none. */
  check(): void {
    this.#loaded();
  }

  /** What is durable. */
  table(): Pick<CommitTable, 'get' | 'commits'> {
    return this.#loaded().table;
  }

  groups(): Iterable<string> {
    return this.#ledger?.table.groups() ?? [];
  }

  /** `undefined` without commits, and empty for a group that never had members. */
  protocolType(group: string): string | undefined {
    return this.#ledger?.table.state(group)?.protocolType;
  }

  /** Of one group. Resolves when they are durable, with a set that has those for which there was no room. */
  async commit(commits: readonly Commit[]): Promise<ReadonlySet<Commit>> {
    this.check();
    const round = (this.#gathering ??= this.#newRound());
    const group = commits[0]?.group;
    if (group === undefined) return round.done;
    round.commits.add(commits);
    const inTime = finishesWithin(round.done, COMMIT_TIMEOUT, this.#parts.context.timers);
    this.#unanswered.set(group, inTime);
    try {
      if (await inTime) return await round.done;
      round.commits.delete(commits);
      throw new KafkaError('COORDINATOR_NOT_AVAILABLE');
    } finally {
      if (this.#unanswered.get(group) === inTime) this.#unanswered.delete(group);
    }
  }

  /** Resolves when the group's commits so far have their answers. Never rejects. */
  async answered(group: string): Promise<void> {
    await this.#unanswered.get(group)?.catch(() => undefined);
  }

  deleteOffsets(keys: readonly CommitKey[]): Promise<void> {
    return this.#inTurn((ledger) => ledger.remove([...new Set(keys.flatMap((key) => ledger.table.get(key) ?? []))]));
  }

  async deleteGroup(group: string): Promise<void> {
    this.check();
    this.#deleting ??= this.#newDeletion();
    this.#deleting.groups.add(group);
    return this.#deleting.done;
  }

  /** Call it before the members are dismissed, so that their groups stay on record as occupied. */
  async close(): Promise<void> {
    const { store, timers, shared } = this.#parts.context;
    const last = this.#inTurn(async (ledger) => (this.#isStandby ? undefined : ledger.repair())).catch(() => undefined);
    if (this.#ledger !== undefined && !shared) lastWrites.set(store, last);
    this.#isClosed = true;
    this.#cancelTimer?.();
    await finishesWithin(last, PATIENCE, timers);
    if (store.externalConsumers.source === this.#ledger?.table) store.externalConsumers.source = undefined;
  }

  /** A write that no client has asked for must not take a replica over from a running server. */
  get #isStandby(): boolean {
    return this.#parts.context.store.replicaControl?.isStandby === true;
  }

  #loaded(): Ledger {
    if (this.#isClosed) throw new KafkaError('NOT_COORDINATOR');
    if (this.#ledger === undefined) throw this.#refusal;
    return this.#ledger;
  }

  #newRound(): Round {
    const commits: Round['commits'] = new Set();
    const done = this.#inTurn((ledger) => {
      if (this.#gathering?.commits === commits) this.#gathering = undefined;
      const changed = this.#changed;
      this.#changed = new Set();
      return ledger.commit([...commits].flat(), changed);
    });
    return { commits, done };
  }

  #newDeletion(): Deletion {
    const groups = new Set<string>();
    const done = this.#inTurn((ledger) => {
      if (this.#deleting?.groups === groups) this.#deleting = undefined;
      return ledger.remove([...groups].flatMap((group) => [...ledger.table.commits(group)]));
    });
    return { groups, done };
  }

  async #inTurn<T>(work: (ledger: Ledger) => Promise<T>): Promise<T> {
    const ledger = this.#loaded();
    // Later calls must not overtake this work.
    this.#deleting = undefined;
    this.#gathering = undefined;
    try {
      return await this.#turns.take(() => work(ledger));
    } catch (error) {
      if (isDeposed(error)) throw new KafkaError('NOT_COORDINATOR');
      this.#parts.context.settings.onError(error);
      throw new KafkaError('COORDINATOR_NOT_AVAILABLE', messageOf(error));
    }
  }

  async #tend(): Promise<void> {
    const { timers, settings } = this.#parts.context;
    if (this.#ledger === undefined) await this.#load();
    const waits = this.#ledger === undefined || this.#isStandby;
    if (!waits) await this.#inTurn((ledger) => ledger.sweep()).catch(() => undefined);
    if (this.#isClosed) return;
    const interval = Math.max(SWEEP_INTERVAL_MIN, Math.min(settings.offsetsRetention / 2, SWEEP_INTERVAL_MAX));
    this.#cancelTimer = timers.after(waits ? RELOAD_DELAY : interval, () => void this.#tend());
  }

  async #load(): Promise<void> {
    const { context } = this.#parts;
    await lastWrites.get(context.store);
    try {
      const log = new CommitLog(context, await recoverCommits(context));
      if (this.#isClosed) return;
      for (const group of log.table.groups()) {
        const { members = 0, sessionTimeout = 0 } = log.table.state(group) ?? {};
        this.#parts.groups.expect(group, { members, sessionTimeout });
      }
      this.#ledger = new Ledger(this.#parts, log, this.#maxBytes);
      context.store.externalConsumers.source = log.table;
    } catch (cause) {
      const remedy =
        isMillraceError(cause) && cause.retryable
          ? 'The listener keeps trying'
          : `Restore a backup, or reset all groups by deleting ${LOG_STREAM} and ${CHECKPOINT_STREAM}`;
      const message = `consumer groups cannot resume, as ${LOG_STREAM} cannot be read: ${messageOf(cause)}. ${remedy}`;
      if (message !== this.#refusal.message && !isDeposed(cause))
        context.settings.onError(new Error(message, { cause }));
      this.#refusal = new KafkaError('COORDINATOR_NOT_AVAILABLE', message);
    }
  }
}

function isDeposed(error: unknown): boolean {
  return isMillraceError(error, 'ERR_MILLRACE_OFFSET_CONFLICT') || isMillraceError(error, 'ERR_MILLRACE_CLOSED');
}
