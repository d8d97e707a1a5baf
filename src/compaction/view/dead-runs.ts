/** Finds whose the dead runs of objects were, to date them. The coordinator has forgotten them, but footers tell. */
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
/** The footer of an object with more runs takes megabytes, so it is read alone and not cached. */
const MANY_RUNS = 16_384;

interface Known {
  /** Of the object, when its dead runs were found. */
  readonly liveRuns: number;
  readonly dead: NumberRows;
  dates?: DeadDates;
  /** `dead` has every run that died before this many deadlines were set. */
  completeAt?: number;
}

export class DeadRuns {
  #known = new Map<string, Known>();
  /** Counts the views that found a stream reconfigured with a deadline. */
  #deadlinesSet = 0;

  /** By object key, for those whose footer is known. Reads at most `footersMax` footers, the likeliest first. */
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
    // The input of a job loses runs with every step, and no other job can be planned for it.
    if (known.liveRuns === liveRuns || jobId !== undefined) return false;
    // A run that dies under a deadline dates its object. Others matter only once their stream is given a deadline.
    return mayBeDue(object) || known.completeAt !== this.#deadlinesSet;
  }

  async #read(poll: Poll, objects: readonly ObjectDescription[]): Promise<void> {
    // Searches side by side would each take a slice in every turn of the event loop.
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

/** Objects with a deadline rank highest, the others by the bytes that their live runs do not explain. */
function suspicionOf({ rewriteBy, bytes, liveBytes }: ObjectDescription): number {
  return rewriteBy === undefined ? bytes - liveBytes : Number.MAX_SAFE_INTEGER;
}

/** The footer's runs with records that the coordinator does not list. Both come in byte order. */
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
