/**
 * Moves log starts: by retention and by hand. Retention leaves out streams that are being truncated, for it must never
 * pass the offset where a truncation in the ring lets its stream go on: the flush could not commit that any more.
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

/** The commit of so many trims fits in the room that the manifest has on a disk that is almost full. */
const GROUP_MAX = 256;
/** What one stream's trim counts towards a slice. */
const TRIM_WORK = 16;

export interface TrimmingHost {
  readonly coordinator: RunCoordinator & RetentionCoordinator;
  /** Whether the stream has a truncation in the ring that is in no segment yet. */
  readonly hasTruncations: (streamId: number) => boolean;
  /** The log of the stream starts at `firstOffset` now, and not before unless `moved`. */
  readonly trimmed: (streamId: number, firstOffset: number, moved: boolean) => Promise<void>;
}

export class Trimming {
  readonly #host: TrimmingHost;
  readonly #turns = new TrimTurns();
  /** Streams with a truncation under way, which may not be in the ring yet. */
  readonly #truncating = new Set<number>();
  /** Streams that were trimmed ahead of a flush. */
  readonly #unflushed = new Set<number>();

  constructor(host: TrimmingHost) {
    this.#host = host;
  }

  /** Whether no log start is being moved, so that the host has been told of every move. */
  get isSettled(): boolean {
    return this.#turns.isIdle;
  }

  /** Runs `work` after the trims and truncations under way, while no log start moves. */
  exclusively<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.afterCalls(work);
  }

  /** Runs `move`, which raises the log start of the stream, in its turn. Only that stream waits for `ready`. */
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
   * Runs `append` while the stream's log start stays. It may wait for room in the ring, and holds up no other stream.
   */
  truncate(streamId: number, append: () => Promise<void>): Promise<void> {
    return this.#turns.inLine(streamId, async () => {
      await this.#turns.together(async () => this.#truncating.add(streamId));
      await append().finally(() => this.#truncating.delete(streamId));
    });
  }

  /** For the commit of a truncation, which it shares with other streams. */
  together<T>(commit: () => Promise<T>): Promise<T> {
    return this.#turns.together(commit);
  }

  #isTruncated(streamId: number): boolean {
    return this.#truncating.has(streamId) || this.#host.hasTruncations(streamId);
  }

  alone<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.alone(work);
  }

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

  /** Repeats `trimmed` for the trims that a flush has completed: their runs may now be held for tracking alone. */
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

/** Decides when a log start may move. Calls on one stream keep their order, and different streams go in groups. */
class TrimTurns {
  readonly #turns = new Turns();
  /** The end of the last call of each stream that has one under way. */
  readonly #lines = new Map<number, Promise<void>>();
  readonly #calls = new Turns();
  /** The group that has not started yet. */
  #open: Group | undefined;

  /** Whether no turn runs or waits. */
  get isIdle(): boolean {
    return this.#turns.isIdle;
  }

  /** Runs `work` after the earlier calls of the stream: at once if there are none. */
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

  /** Runs `work` in one turn with others that wait, so that they share commits. It must not wait for a flush. */
  together<T>(work: () => Promise<T>): Promise<T> {
    const group = (this.#open ??= this.#newGroup());
    const member = group.started.then(work);
    if (group.members.push(member) === GROUP_MAX) this.#open = undefined;
    return member;
  }

  /** Runs `work` between two groups. */
  alone<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.take(work);
  }

  /** As `alone`, once the calls made so far have ended. Later calls do not wait for those. */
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
      // A group that wrote nothing has not let the event loop run.
      await new Slicer().spend(members.length * TRIM_WORK);
    });
    return { started, members };
  }
}
