/**
 * Finds which streams the dead runs of each object belonged to, because the deletion deadlines of those streams decide
 * when the object must be rewritten. The coordinator forgets dead runs, but the object's footer still lists them.
 */
import { sideBySide } from '../../base/side-by-side.ts';
import { Turns } from '../../base/turns.ts';
import { PAGE_RUNS, runPages } from '../../coordinator/run-pages.ts';
import type { ObjectDescription } from '../../coordinator/coordinator.ts';
import type { SegmentFooter } from '../../segment/footer.ts';
import { mayBeDue } from '../../coordinator/object-deadline.ts';
import { DeadDates } from './deadlines.ts';
import { NumberRows } from './number-rows.ts';
import { configsOf, type Poll } from './view-poll.ts';

const COLUMN = { streamId: 0, firstTimestamp: 1 };
/**
 * The footer of an object with more live runs than this takes megabytes, so it is not cached, and no other footer is
 * read at the same time.
 */
const MANY_RUNS = 16_384;

interface Known {
  /** The object's number of live runs at the time when its dead runs were found. */
  readonly liveRuns: number;
  readonly dead: NumberRows;
  dates?: DeadDates;
  /**
   * The value of `#deadlinesSet` when `dead` was last known to list all dead runs. If a deadline has been set since, it
   * may apply to a run that `dead` lacks.
   */
  completeAt?: number;
}

export class DeadRuns {
  #known = new Map<string, Known>();
  /** The number of views that found that a stream may have been given a deletion deadline. */
  #deadlinesSet = 0;

  /**
   * Returns, by object key, the times that decide when the object's dead runs must be erased. It leaves out objects
   * without dead runs, those to which no deadline can apply, and those whose footer has not been read yet. It reads at
   * most `footersMax` more footers, and starts with the objects that most likely have dead runs.
   */
  async load(poll: Poll, footersMax: number): Promise<Map<string, DeadDates>> {
    const { changed, shortestDeadline } = poll;
    const setBeforeListing = this.#deadlinesSet;
    const configs = changed === 'all' ? [] : [...changed.values()];
    if (changed === 'all' || configs.some((config) => config?.deletionDeadline !== undefined)) this.#deadlinesSet += 1;
    const objects = [...poll.objects.values()].filter((object) => mayBeDue(object) || shortestDeadline < Infinity);
    const outdated = objects.filter((object) => this.#isOutdated(object));
    await this.#read(poll, outdated.sort((left, right) => suspicionOf(right) - suspicionOf(left)).slice(0, footersMax));
    const kept = new Map<string, Known>();
    const dates = new Map<string, DeadDates>();
    for (const { key, liveRuns } of objects) {
      const known = this.#known.get(key);
      if (known === undefined) continue;
      kept.set(key, known);
      if (known.liveRuns === liveRuns) known.completeAt = setBeforeListing;
      if (known.dead.length === 0) continue;
      if (known.dates === undefined || (await isReconfigured(poll, known.dead)))
        known.dates = await datesOf(poll, known.dead);
      dates.set(key, known.dates);
    }
    this.#known = kept;
    return dates;
  }

  #isOutdated(object: ObjectDescription): boolean {
    const { key, liveRuns, jobId } = object;
    const known = this.#known.get(key);
    if (known === undefined) return true;
    // The footer of a leased object is not searched again, because the object loses runs with every step of its job,
    // and no other job can be planned for it anyway.
    if (known.liveRuns === liveRuns || jobId !== undefined) return false;
    // When a run dies under a deletion deadline, the coordinator notes that on its object, which `mayBeDue` detects.
    // Other dead runs matter only once their stream is given a deadline.
    return mayBeDue(object) || known.completeAt !== this.#deadlinesSet;
  }

  async #read(poll: Poll, objects: readonly ObjectDescription[]): Promise<void> {
    // Footers are searched one at a time. Concurrent searches would each run a slice in every turn of the event loop,
    // and together block it for too long.
    const searches = new Turns();
    const read = async ({ key, liveRuns }: ObjectDescription): Promise<void> => {
      const footer = await poll.footer(key, liveRuns <= MANY_RUNS);
      if (footer === undefined) return;
      await searches.take(async () => {
        await poll.slicer.spend(footer.runs);
        const dead = footer.runs === liveRuns ? new NumberRows() : await findDead(poll, key, footer);
        this.#known.set(key, { liveRuns, dead });
      });
    };
    await sideBySide(
      objects.filter(({ liveRuns }) => liveRuns <= MANY_RUNS),
      read,
    );
    for (const object of objects) if (object.liveRuns > MANY_RUNS) await read(object);
  }
}

/**
 * Ranks the objects whose footers are to be read. Those with a due date (`rewriteBy`) rank highest, and the others by
 * their bytes outside of live runs.
 */
function suspicionOf({ rewriteBy, bytes, liveBytes }: ObjectDescription): number {
  return rewriteBy === undefined ? bytes - liveBytes : Number.MAX_SAFE_INTEGER;
}

/** Finds the runs with records that the footer lists and the coordinator does not. Both list runs in byte order. */
async function findDead({ coordinator, slicer }: Poll, key: string, footer: SegmentFooter): Promise<NumberRows> {
  const dead = new NumberRows();
  let index = 0;
  const passTo = async (liveByte: number): Promise<void> => {
    for (; index < footer.runs; index += 1) {
      const { streamId, byteOffset, records, firstTimestamp } = footer.run(index);
      if (byteOffset > liveByte) return;
      if (byteOffset < liveByte && records > 0) dead.add(streamId, firstTimestamp);
      await slicer.spend(1);
    }
  };
  for await (const runs of runPages(coordinator, key, slicer))
    for (const { byteOffset } of runs) await passTo(byteOffset);
  await passTo(Infinity);
  return dead;
}

async function isReconfigured({ changed, slicer }: Poll, dead: NumberRows): Promise<boolean> {
  if (changed === 'all') return true;
  await slicer.spend(1 + changed.size);
  return [...changed.keys()].some((streamId) => dead.find(COLUMN.streamId, streamId) !== undefined);
}

async function datesOf(poll: Poll, dead: NumberRows): Promise<DeadDates> {
  const dates = new DeadDates();
  for (let from = 0; from < dead.length; from += PAGE_RUNS) {
    const length = Math.min(PAGE_RUNS, dead.length - from);
    const streamIds = Array.from({ length }, (_, at) => dead.get(from + at, COLUMN.streamId));
    const configs = await configsOf(poll, streamIds);
    for (const [at, id] of streamIds.entries()) dates.add(configs.get(id), dead.get(from + at, COLUMN.firstTimestamp));
  }
  return dates;
}
