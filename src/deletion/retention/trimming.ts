/**
 * Keeps the trims of retention, and the user's trims and truncations, from interfering with each other. The user's
 * calls on one stream run in order. Calls on different streams run concurrently in *groups*, which share a commit.
 *
 * Retention skips a stream whose truncation has not been flushed yet. If it trimmed past the offset at which the
 * truncated stream continues, the coordinator would refuse the commit of that flush.
 */
import { Slicer } from '../../base/slices.ts';
import { Turns } from '../../base/turns.ts';
import {
  ONE_RUN,
  type RetentionCoordinator,
  type RunCoordinator,
  type Trimmed,
} from '../../coordinator/coordinator.ts';
import { unlessGone } from '../../coordinator/unless-gone.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { Trim } from './retained.ts';

/** A group has at most this many trims, so that their commit fits into the manifest even on an almost full disk. */
const GROUP_MAX = 256;
const TRIM_WORK = 16;

export interface TrimmingHost {
  readonly coordinator: RunCoordinator & RetentionCoordinator;
  /** Whether the stream has a truncation in the ring that is in no segment yet. */
  readonly hasTruncations: (streamId: number) => boolean;
  /** Tells the store that the stream starts at `firstOffset`. `moved` is false if it already started there. */
  readonly trimmed: (streamId: number, firstOffset: number, moved: boolean) => Promise<void>;
}

export class Trimming {
  readonly #host: TrimmingHost;
  readonly #turns = new TrimTurns();
  /** Streams with a truncation under way, which may not be in the ring yet. */
  readonly #truncating = new Set<number>();
  /**
   * Streams that were trimmed past their flushed records, or while a truncation was unflushed. `finishTrims` returns to
   * them after the flush.
   */
  readonly #unflushed = new Set<number>();

  constructor(host: TrimmingHost) {
    this.#host = host;
  }

  /**
   * Whether no group, and no work passed to `alone`, is running or queued. If so, the host's `trimmed` has been called
   * for every move of a log start that this process has made.
   */
  get isSettled(): boolean {
    return this.#turns.isIdle;
  }

  /** Runs `work` after the trims and truncations that are under way. This process moves no log start meanwhile. */
  exclusively<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.afterCalls(work);
  }

  /**
   * Runs `move`, which raises the stream's log start, after the stream's earlier trims and truncations and after
   * `ready` resolves. Other streams do not wait for `ready`.
   */
  trim(streamId: number, move: () => Promise<Trimmed>, ready?: Promise<unknown>): Promise<void> {
    const { coordinator, hasTruncations, trimmed } = this.#host;
    return this.#turns.inLine(streamId, async () => {
      if (ready !== undefined) await ready;
      await this.#turns.together(async () => {
        const before = await coordinator.findRuns(streamId, 0, ONE_RUN);
        const hasTruncation = hasTruncations(streamId);
        const { firstOffset } = await move();
        if (hasTruncation || firstOffset > before.nextOffset) this.#unflushed.add(streamId);
        await trimmed(streamId, firstOffset, firstOffset > before.firstOffset);
      });
    });
  }

  /**
   * Runs `append`, which writes a truncation to the ring, and keeps the stream's log start fixed until it ends.
   * `append` may wait for room in the ring without delaying other streams.
   */
  truncate(streamId: number, append: () => Promise<void>): Promise<void> {
    return this.#turns.inLine(streamId, async () => {
      await this.#turns.together(async () => this.#truncating.add(streamId));
      await append().finally(() => this.#truncating.delete(streamId));
    });
  }

  /**
   * Runs `commit` in the next group, so that it shares a sync with other streams. A truncation uses this for the trim
   * of no records with which it starts a deletion deadline.
   */
  together<T>(commit: () => Promise<T>): Promise<T> {
    return this.#turns.together(commit);
  }

  #isTruncated(streamId: number): boolean {
    return this.#truncating.has(streamId) || this.#host.hasTruncations(streamId);
  }

  /** Runs `work` while nothing else in this process moves a log start. Retention makes its trims this way. */
  alone<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.alone(work);
  }

  /**
   * Makes a trim of retention, and must be called within `alone`. Returns false if the stream is being truncated, has
   * been deleted, or has changed since the trim was computed.
   */
  async trimUnlessChanged({ stream: { streamId, config }, offset, epoch }: Trim): Promise<boolean> {
    if (this.#isTruncated(streamId)) return false;
    try {
      const { firstOffset } = await this.#host.coordinator.trim(streamId, offset, { epoch, config });
      await this.#host.trimmed(streamId, firstOffset, true);
      return true;
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_CONFLICT')) return false;
      if (isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) return false;
      throw error;
    }
  }

  /**
   * Calls `trimmed` again for each stream in `#unflushed` whose flush has now been committed, and must be called within
   * `alone`. The flush may have written runs below the log start, which stay as long as they hold the stream's current
   * tracking. The call makes the store write that tracking anew, so that those runs can be freed.
   */
  async finishTrims(): Promise<void> {
    const { coordinator, trimmed } = this.#host;
    const slicer = new Slicer();
    for (const streamId of this.#unflushed) {
      await slicer.spend(TRIM_WORK);
      if (this.#isTruncated(streamId)) continue;
      const found = await unlessGone(coordinator.findRuns(streamId, 0, ONE_RUN), undefined);
      if (found !== undefined && found.firstOffset > found.nextOffset) continue;
      this.#unflushed.delete(streamId);
      if (found !== undefined) await trimmed(streamId, found.firstOffset, false);
    }
  }
}

interface Group {
  readonly started: Promise<void>;
  readonly members: Promise<unknown>[];
}

/** Decides when a log start may move. Groups, and the work that is passed to `alone`, run one at a time. */
class TrimTurns {
  readonly #turns = new Turns();
  /** For each stream with a call under way, a promise that resolves when its last call has ended. */
  readonly #lines = new Map<number, Promise<void>>();
  readonly #calls = new Turns();
  /** The group that has not started yet. */
  #open: Group | undefined;

  /** Whether no group, and no work passed to `alone`, is running or queued. */
  get isIdle(): boolean {
    return this.#turns.isIdle;
  }

  /** Runs `work` after the stream's earlier calls, or at once if there are none. */
  inLine(streamId: number, work: () => Promise<void>): Promise<void> {
    const call = this.#lines.get(streamId)?.then(work) ?? work();
    const leave = (): void => {
      if (this.#lines.get(streamId) === ended) this.#lines.delete(streamId);
    };
    const ended = call.then(leave, leave);
    this.#lines.set(streamId, ended);
    void this.#calls.take(() => ended);
    return call;
  }

  /**
   * Runs `work` concurrently with the rest of the next group, so that they share commits. `work` must not wait for a
   * flush, because it would delay all later groups.
   */
  together<T>(work: () => Promise<T>): Promise<T> {
    const group = (this.#open ??= this.#newGroup());
    const member = group.started.then(work);
    if (group.members.push(member) === GROUP_MAX) this.#open = undefined;
    return member;
  }

  /** Runs `work` between two groups, while nothing else in this process moves a log start. */
  alone<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.take(work);
  }

  /**
   * Waits for all calls of `inLine` made so far, and then runs `work` with `alone`. It delays no call while it waits.
   */
  afterCalls<T>(work: () => Promise<T>): Promise<T> {
    return this.#calls.isIdle ? this.alone(work) : this.#calls.settled().then(() => this.alone(work));
  }

  #newGroup(): Group {
    const members: Promise<unknown>[] = [];
    const started = this.#turns.take(async () => {
      if (this.#open?.members === members) this.#open = undefined;
    });
    void this.#turns.take(async () => {
      await Promise.allSettled(members);
      // A group that wrote nothing never let the event loop run, so its work is counted and may cause a pause here.
      await new Slicer().spend(members.length * TRIM_WORK);
    });
    return { started, members };
  }
}
