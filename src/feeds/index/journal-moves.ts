/**
 * Moves the journals of feeds into their indexes, whether or not compaction runs. A step needs no lease: its run must
 * start at the index's high watermark, so of two processes that move the same pages only one can commit.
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
/** A journal is due with so many pages or bytes. A step takes no more pages once it has these bytes. */
export const JOURNAL_DUE: Omit<JournalSize, 'streamId'> = { pages: 1_024, bytes: 256 * KIB };
/** A journal of so many times that size, which cannot be moved, is worth a warning. */
const OVERDUE_FACTOR = 16;
const CLOSING_TIME = 2_000;
/** Of `moveAll` during an outage, and the milliseconds between them. */
const ATTEMPTS_MAX = 5;
const RETRY_FIRST = 50;
const RETRY_MAX = 1_000;

export interface JournalMoveParts {
  readonly coordinator: CommitCoordinator & FeedCoordinator;
  readonly objects: ObjectStore;
  readonly storeId: Uint8Array;
  readonly background: Background;
  readonly room: Pick<Room, 'isFull'>;
  /** Rejects unless `objects` is the right place for an index. */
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

  /** Moves what the journals hold now, however little. `signal` ends it between two steps. */
  async moveAll(signal?: AbortSignal): Promise<void> {
    const { timers } = this.#parts.background;
    const pause = (failures: number): Promise<void> => timers.sleep(backoff(failures - 1, RETRY_FIRST, RETRY_MAX));
    await retryIf(isOutage, ATTEMPTS_MAX, () => this.#task.run(() => this.#round(true, signal)), pause);
  }

  /** The last round is for stores whose processes all end before the interval. Takes two seconds at most. */
  stop(withLast: boolean): Promise<void> {
    this.#task.stop();
    const last = (late: AbortSignal): Promise<void> =>
      this.#task.attempt(async () => withLast && this.#round(false, late));
    return this.#parts.background.finish(last, CLOSING_TIME);
  }

  /** One feed's failure does not hold up the others, unless it is an outage. */
  async #round(takesRest: boolean, signal?: AbortSignal): Promise<void> {
    const { coordinator, room } = this.#parts;
    const isOver = (): boolean => (takesRest && this.#task.signal.aborted) || signal?.aborted === true;
    const errors: unknown[] = [];
    for (const size of isOver() ? [] : await coordinator.journalSizes()) {
      if (!takesRest && shareOfDue(size) < 1) continue;
      try {
        // Under steady appends there is always more. A full disk takes no appends, and its room is for reclaiming.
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
    // Another process may have been faster.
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
      // This leaves alone a commit whose answer was lost. If it fails too, the reservation ends by itself.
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
