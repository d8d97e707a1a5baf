/**
 * Reads a feed's pages in a store without a WAL: the older ones from the index stream, and the newest from the journal.
 * A *watch* belongs to one follower, and wakes it when the position that it waits for exists.
 *
 * Positions become visible in order, because commits number their pages one at a time. In PostgreSQL, a commit locks
 * the journal for that. With numbers from a PostgreSQL sequence, a higher position could be committed before a lower
 * one.
 */
import { onAbort } from '../../base/abort-listeners.ts';
import type { FeedCoordinator, FeedJournal } from '../../coordinator/feeds.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { ANY_COMMIT, Follower } from '../../read/followers.ts';
import type { Stream } from '../../stream/stream.ts';
import type { FeedIndex, FoundPages, IndexWatch } from './feed-index.ts';

class Listener extends Follower {
  override readonly wake: () => void;

  constructor(wake: () => void) {
    super();
    this.wake = wake;
  }
}

export class JournaledIndex implements FeedIndex {
  readonly #index: Stream;
  readonly #stored: FeedIndex;
  readonly #coordinator: FeedCoordinator;
  /** Positions below this are known to have left the journal. They never return to it. */
  #moved = 0;
  /** The position that each watch waits for. */
  readonly #waiting = new Map<Follower, number>();
  #watches = 0;
  #unfollowCommits: (() => void) | undefined;
  #isLooking = false;
  #isLookDue = false;

  /** `stored` reads the pages that have been moved into the stream `index`. */
  constructor(index: Stream, stored: FeedIndex, coordinator: FeedCoordinator) {
    this.#index = index;
    this.#stored = stored;
    this.#coordinator = coordinator;
  }

  async end(position: number = 0): Promise<number> {
    return (await this.#journal(position, 0)).nextPosition;
  }

  /**
   * Asks the journal first, so that a concurrent move hides no page: what has left the journal is in the index by then.
   */
  async pages(from: number, maxBytes: number): Promise<FoundPages> {
    if (from >= this.#moved) {
      const { firstPosition, pages } = await this.#journal(from, Math.max(1, maxBytes));
      if (from >= firstPosition) return { pages, nextPosition: pages.at(-1)?.nextPosition ?? from };
    }
    const found = await this.#stored.pages(from, maxBytes);
    if (found.nextPosition > from) return found;
    // The index lacks pages that have left the journal, so a lagging standby has answered. The feed does not end here.
    this.#moved = 0;
    throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', `the coordinator has not caught up with position ${from}`);
  }

  watch(changed: () => void): IndexWatch {
    const { context, state } = this.#index.readParts();
    const listener = new Listener(changed);
    const undo = [context.follow(state.streamId, listener), onAbort(context.closing, changed)];
    if (this.#watches++ === 0)
      this.#unfollowCommits = context.follow(ANY_COMMIT, new Listener(() => void this.#look()));
    return {
      end: async (position) => {
        // Register before asking for the end, so that a commit just after the answer still wakes this watch.
        if (undo.length > 0) this.#waiting.set(listener, position);
        const end = await this.end(position);
        if (end > position) this.#waiting.delete(listener);
        return end;
      },
      close: () => {
        if (undo.length > 0 && --this.#watches === 0) this.#unfollowCommits?.();
        for (const step of undo.splice(0)) step();
        this.#waiting.delete(listener);
      },
    };
  }

  /**
   * After a commit, asks once for the feed's end on behalf of all watches, and wakes those whose position now exists.
   * If the query fails, it wakes them all, and each meets the error in its own query.
   */
  async #look(): Promise<void> {
    this.#isLookDue = true;
    if (this.#isLooking) return;
    this.#isLooking = true;
    while (this.#isLookDue && this.#waiting.size > 0) {
      this.#isLookDue = false;
      const end = await this.end().catch(() => Infinity);
      for (const [listener, position] of this.#waiting) {
        if (position >= end) continue;
        this.#waiting.delete(listener);
        listener.wake();
      }
    }
    this.#isLooking = false;
  }

  async #journal(from: number, maxBytes: number): Promise<FeedJournal> {
    const { context, state } = this.#index.readParts();
    const ask = (): Promise<FeedJournal> => this.#coordinator.feedJournal(state.streamId, from, maxBytes);
    const journal = await (context.watcher?.lookups.share(`${state.streamId}:journal:${from}:${maxBytes}`, ask) ??
      ask());
    this.#moved = Math.max(this.#moved, journal.firstPosition);
    state.committedEnd = Math.max(state.committedEnd, journal.nextPosition);
    return journal;
  }
}
