/**
 * In a diskless store, moves the pages of feeds from their journals into segments of their indexes, even if compaction
 * is off. A *round* goes once over the journals of all feeds, and moves them in *steps* of one segment each. A step
 * needs no lock against other processes, because the coordinator accepts the segment's run only if it starts where the
 * index ends. Of two processes that move the same pages, one commits, and the other's segment is deleted later.
 */
import { messageOf } from '../../base/any-error.ts';
import { required } from '../../base/assert.ts';
import { backoff } from '../../base/backoff.ts';
import type { Background, Task } from '../../base/background.ts';
import type { Room } from '../../compaction/plan/plan-share.ts';
import type { CommitCoordinator } from '../../coordinator/coordinator.ts';
import type { FeedCoordinator, FeedJournal, JournalSize } from '../../coordinator/feeds.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import { writeJournalSegment } from './journal-segment.ts';
import { KIB } from '../../limits/limits.ts';
import { lostUploadAsOutage } from '../../object/object-errors.ts';
import type { ObjectStore } from '../../object/object-store.ts';
import { isOutage, retryIf } from '../../object/retry.ts';

const INTERVAL = 10_000;
/** A journal is due to be moved when it reaches either size. `bytes` also limits what one step takes. */
export const JOURNAL_DUE: Omit<JournalSize, 'streamId'> = { pages: 1_024, bytes: 256 * KIB };
/** millrace warns, once, if a move fails when the journal has reached this multiple of `JOURNAL_DUE`. */
const OVERDUE_FACTOR = 16;
const CLOSING_TIME = 2_000;
/** How often `moveAll` tries during an outage, and its first and longest pause in milliseconds. */
const ATTEMPTS_MAX = 5;
const RETRY_FIRST = 50;
const RETRY_MAX = 1_000;

export interface JournalMoveParts {
  readonly coordinator: CommitCoordinator & FeedCoordinator;
  readonly objects: ObjectStore;
  readonly storeId: Uint8Array;
  readonly background: Background;
  readonly room: Pick<Room, 'isFull'>;
  /** Rejects unless this process may write segments to `objects`, which must belong to this store. */
  readonly admit: () => Promise<void>;
}

export class JournalMoves {
  readonly #parts: JournalMoveParts;
  readonly #task: Task;
  #hasWarned = false;

  constructor(parts: JournalMoveParts) {
    this.#parts = parts;
    this.#task = parts.background.task('journals');
  }

  start(): void {
    this.#task.every(INTERVAL, (signal) => this.#round(false, signal));
  }

  /**
   * Moves the journals even if they are not due, unless the disk is full. `signal` stops the work between two steps.
   */
  async moveAll(signal?: AbortSignal): Promise<void> {
    const { timers } = this.#parts.background;
    const pause = (failures: number): Promise<void> => timers.sleep(backoff(failures - 1, RETRY_FIRST, RETRY_MAX));
    await retryIf(isOutage, ATTEMPTS_MAX, () => this.#task.run(() => this.#round(true, signal)), pause);
  }

  /**
   * Stops the timer. With `withLast` it runs one more round, for at most two seconds, because a store whose processes
   * all exit within `INTERVAL` would otherwise never move a journal.
   */
  stop(withLast: boolean): Promise<void> {
    this.#task.stop();
    const last = (late: AbortSignal): Promise<void> =>
      this.#task.attempt(async () => withLast && this.#round(false, late));
    return this.#parts.background.finish(last, CLOSING_TIME);
  }

  /**
   * Moves the due journals, or all with `takesRest`. If one feed fails, the round goes on, except in an outage, and
   * throws the first error at its end.
   */
  async #round(takesRest: boolean, signal?: AbortSignal): Promise<void> {
    const { coordinator, room } = this.#parts;
    const isOver = (): boolean => (takesRest && this.#task.signal.aborted) || signal?.aborted === true;
    const errors: unknown[] = [];
    for (const size of isOver() ? [] : await coordinator.journalSizes()) {
      if (!takesRest && shareOfDue(size) < 1) continue;
      try {
        // Move only the size seen at the start, because steady appends would otherwise never let the loop end. Stop on
        // a full disk: appends fail then, so journals do not grow, and compaction needs the remaining space in order to
        // free more.
        for (let left = size.bytes; left > 0 && !isOver() && !room.isFull(); left -= JOURNAL_DUE.bytes) {
          await this.#step(size.streamId, takesRest);
        }
      } catch (error) {
        if (isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) continue;
        this.#report(error, size);
        errors.push(error);
        if (isOutage(error)) break;
      }
    }
    if (errors.length > 0) throw errors[0];
  }

  async #step(streamId: number, takesRest: boolean): Promise<void> {
    const { coordinator, admit } = this.#parts;
    await admit();
    const { firstPosition } = await coordinator.feedJournal(streamId, 0, 0);
    const journal = await coordinator.feedJournal(streamId, firstPosition, JOURNAL_DUE.bytes);
    const bytes = journal.pages.reduce((sum, page) => sum + page.bytes.length, 0);
    // Check the size again, because another process may have moved the pages meanwhile.
    if (takesRest ? bytes > 0 : shareOfDue({ pages: journal.pages.length, bytes }) >= 1)
      await this.#store(streamId, journal);
  }

  async #store(streamId: number, journal: FeedJournal): Promise<void> {
    const { coordinator, objects, storeId, background } = this.#parts;
    const objectKey = required((await coordinator.reserveObjects(1)).keys[0], 'a key was reserved');
    try {
      const facts = { storeId, objectKey, createdAt: Math.floor(background.clock.now()) };
      await coordinator.commitObject(await writeJournalSegment(objects, facts, streamId, journal));
    } catch (error) {
      // Give up the key, so that the segment gets deleted. This has no effect if the commit succeeded and only its
      // answer was lost. If this call fails too, the coordinator gives up the key when its reservation expires.
      await coordinator.abortObject(objectKey).catch(() => undefined);
      if (!isMillraceError(error, 'ERR_MILLRACE_CONFLICT')) throw lostUploadAsOutage(error);
    }
  }

  #report(error: unknown, size: JournalSize): void {
    this.#task.failed(error, 'compaction');
    if (this.#hasWarned || shareOfDue(size) < OVERDUE_FACTOR) return;
    this.#hasWarned = true;
    const problem = `the journal of a feed has grown to ${size.bytes} bytes, because millrace cannot move it`;
    warn('MILLRACE_FEED_JOURNAL', `${problem} to the object store: ${messageOf(error)}`);
  }
}

function shareOfDue({ pages, bytes }: typeof JOURNAL_DUE): number {
  return Math.max(pages / JOURNAL_DUE.pages, bytes / JOURNAL_DUE.bytes);
}
