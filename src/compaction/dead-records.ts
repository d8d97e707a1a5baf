/**
 * Finds what the coordinator's totals do not show: the dead records inside live runs, and whose the dead runs were.
 * Segment footers tell, and each answer is kept until its run or object changes.
 */
import type { CompleteCoordinator } from '../coordinator/complete/complete-coordinator.ts';
import type { CutRun, ObjectDescription } from '../coordinator/coordinator.ts';
import { unlessAborted } from '../errors/aborted.ts';
import { CHUNK_HEADER_BYTES } from '../segment/chunk-format.ts';
import type { SegmentFooter } from '../segment/footer.ts';
import { runName } from './tracking-runs.ts';

export type FooterReader = (objectKey: string) => Promise<SegmentFooter>;

/** A run that holds dead records. */
export type DeadOf = Pick<CutRun, 'streamId' | 'firstTimestamp'>;

interface DeadRuns {
  /** Of the object, when they were found. */
  readonly liveRuns: number;
  readonly dead: DeadOf[];
}

/** A live run's dead records. */
export interface DeadPart extends DeadOf {
  /** Stored bytes, at least 1. */
  readonly bytes: number;
}

/** On S3 a footer takes several round trips, and closing has five seconds for all of its work. */
const FOOTERS_AT_ONCE = 16;

export class DeadRecords {
  readonly #coordinator: CompleteCoordinator;
  readonly #readFooter: FooterReader | undefined;
  /** By run and readable range. */
  #estimates: Map<string, number> = new Map();
  #deadRuns: Map<string, DeadRuns> = new Map();

  constructor(coordinator: CompleteCoordinator, readFooter: FooterReader | undefined) {
    this.#coordinator = coordinator;
    this.#readFooter = readFooter;
  }

  /** By object key. Once `signal` has fired, it does without footers. */
  async inLiveRuns(signal?: AbortSignal): Promise<Map<string, DeadPart[]>> {
    const runs = await this.#coordinator.cutRuns();
    runs.sort((left, right) => (left.objectKey < right.objectKey ? -1 : Number(left.objectKey > right.objectKey)));
    const estimates = new Map<string, number>();
    const unknown = new Map<string, CutRun[]>();
    for (const run of runs) {
      const bytes = run.chunks > 1 ? this.#estimates.get(cutName(run)) : deadBytesOf(run, undefined);
      if (bytes !== undefined) estimates.set(cutName(run), bytes);
      else addTo(unknown, run.objectKey, run);
    }
    await sideBySide([...unknown], async ([objectKey, ofObject]) => {
      const footer = await this.#footer(objectKey, signal);
      if (footer !== undefined) for (const run of ofObject) estimates.set(cutName(run), deadBytesOf(run, footer));
    });
    this.#estimates = estimates;
    const parts = new Map<string, DeadPart[]>();
    for (const run of runs) {
      const bytes = estimates.get(cutName(run)) ?? deadBytesOf(run, undefined);
      if (bytes > 0) addTo(parts, run.objectKey, { streamId: run.streamId, firstTimestamp: run.firstTimestamp, bytes });
    }
    return parts;
  }

  /** By object key, for those whose footer is known. Reads at most `footersMax` footers, the likeliest first. */
  async inDeadRuns(
    objects: readonly ObjectDescription[],
    footersMax: number,
    signal?: AbortSignal,
  ): Promise<Map<string, DeadOf[]>> {
    const known = new Map<string, DeadRuns>();
    for (const { key } of objects) {
      const found = this.#deadRuns.get(key);
      if (found !== undefined) known.set(key, found);
    }
    const changed = objects.filter(({ key, liveRuns }) => known.get(key)?.liveRuns !== liveRuns);
    changed.sort((left, right) => suspicionOf(right) - suspicionOf(left));
    await sideBySide(changed.slice(0, footersMax), async (object) => {
      const found = await this.#readDeadRuns(object, signal);
      if (found !== undefined) known.set(object.key, found);
    });
    this.#deadRuns = known;
    return new Map([...known].map(([key, { dead }]) => [key, dead]));
  }

  async #readDeadRuns({ key, liveRuns }: ObjectDescription, signal?: AbortSignal): Promise<DeadRuns | undefined> {
    const footer = await this.#footer(key, signal);
    if (footer === undefined) return undefined;
    if (footer.runs === liveRuns) return { liveRuns, dead: [] };
    const live = new Set((await this.#coordinator.objectRuns(key)).map(({ byteOffset }) => byteOffset));
    const dead = [...footer.listRuns()].filter(({ byteOffset, records }) => records > 0 && !live.has(byteOffset));
    return { liveRuns, dead: dead.map(({ streamId, firstTimestamp }) => ({ streamId, firstTimestamp })) };
  }

  /** An unreadable object must not stop the planning for all others; a job on it reports the error. */
  async #footer(objectKey: string, signal: AbortSignal | undefined): Promise<SegmentFooter | undefined> {
    return unlessAborted(signal, async () => this.#readFooter?.(objectKey)).catch(() => undefined);
  }
}

function cutName(run: CutRun): string {
  return `${runName(run)}:${run.logStart}:${run.endOffset}`;
}

function addTo<T>(lists: Map<string, T[]>, key: string, item: T): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}

/** Objects with a deadline rank highest, the others by the bytes that their live runs do not explain. */
function suspicionOf({ rewriteBy, bytes, liveBytes }: ObjectDescription): number {
  return rewriteBy === undefined ? bytes - liveBytes : Number.MAX_SAFE_INTEGER;
}

async function sideBySide<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  const queue = items.values();
  await Promise.all(
    Array.from({ length: Math.min(items.length, FOOTERS_AT_ONCE) }, async () => {
      for (const item of queue) await work(item);
    }),
  );
}

/** Exact for whole chunks, and by the share of offsets within one. Without a footer, the run counts as one chunk. */
function deadBytesOf(run: CutRun, footer: SegmentFooter | undefined): number {
  const deadIn = (first: number, next: number, bytes: number): number => {
    const readable = Math.max(0, Math.min(next, run.endOffset) - Math.max(first, run.logStart));
    return next === first ? 0 : Math.ceil(((bytes - CHUNK_HEADER_BYTES) * (next - first - readable)) / (next - first));
  };
  const entry = footer?.findRunAt(run.byteOffset);
  if (footer === undefined || entry === undefined) {
    return deadIn(run.firstOffset, run.nextOffset, run.byteLength - run.trackingBytes);
  }
  const base = entry.relative ? run.firstOffset : 0;
  let dead = 0;
  let next = run.nextOffset;
  for (let index = entry.firstChunk + entry.chunks - 1; index >= entry.firstChunk; index -= 1) {
    const { firstOffset, bytes } = footer.chunk(index);
    dead += deadIn(base + firstOffset, next, bytes);
    next = base + firstOffset;
  }
  return Math.min(dead, run.byteLength - run.trackingBytes);
}
