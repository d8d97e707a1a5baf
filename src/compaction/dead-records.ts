/**
 * Finds what the coordinator's totals do not show: the dead records inside live runs, and whose the dead runs were.
 * Segment footers tell, and each answer is kept until its run or object changes.
 */
import { type Coordinator, type CutRun, type ObjectDescription, ONE_RUN } from '../coordinator/coordinator.ts';
import { unlessGone } from '../coordinator/unless-gone.ts';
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

const ALL_RUNS = { maxRuns: Number.MAX_SAFE_INTEGER, maxBytes: Number.MAX_SAFE_INTEGER };

export class DeadRecords {
  readonly #coordinator: Coordinator;
  readonly #readFooter: FooterReader | undefined;
  /** By run and readable range. */
  #estimates: Map<string, number> = new Map();
  #deadRuns: Map<string, DeadRuns> = new Map();

  constructor(coordinator: Coordinator, readFooter: FooterReader | undefined) {
    this.#coordinator = coordinator;
    this.#readFooter = readFooter;
  }

  /** By object key. */
  async inLiveRuns(streamIds: Iterable<number>): Promise<Map<string, DeadPart[]>> {
    const runs = (await this.#coordinator.cutRuns?.()) ?? (await findCutRuns(this.#coordinator, streamIds));
    // The runs of one object follow each other, so that its footer is read once.
    runs.sort((left, right) => (left.objectKey < right.objectKey ? -1 : Number(left.objectKey > right.objectKey)));
    const estimates = new Map<string, number>();
    const parts = new Map<string, DeadPart[]>();
    let footer: SegmentFooter | undefined;
    let footerKey = '';
    for (const run of runs) {
      const name = `${runName(run)}:${run.logStart}:${run.endOffset}`;
      let bytes = this.#estimates.get(name);
      if (bytes === undefined) {
        if (run.chunks > 1 && footerKey !== run.objectKey) footer = await this.#footer((footerKey = run.objectKey));
        bytes = deadBytesOf(run, run.chunks > 1 ? footer : undefined);
        if (run.chunks === 1 || footer !== undefined) estimates.set(name, bytes);
      } else estimates.set(name, bytes);
      if (bytes === 0) continue;
      const found = parts.get(run.objectKey) ?? [];
      found.push({ streamId: run.streamId, firstTimestamp: run.firstTimestamp, bytes });
      parts.set(run.objectKey, found);
    }
    this.#estimates = estimates;
    return parts;
  }

  /** By object key, for those whose footer is known. Reads at most `footersMax` footers. */
  async inDeadRuns(objects: readonly ObjectDescription[], footersMax: number): Promise<Map<string, DeadOf[]>> {
    const known = new Map<string, DeadRuns>();
    let footers = 0;
    for (const object of objects) {
      let found = this.#deadRuns.get(object.key);
      if (found?.liveRuns !== object.liveRuns && footers < footersMax) {
        footers += 1;
        found = (await this.#readDeadRuns(object)) ?? found;
      }
      if (found !== undefined) known.set(object.key, found);
    }
    this.#deadRuns = known;
    return new Map([...known].map(([key, { dead }]) => [key, dead]));
  }

  async #readDeadRuns({ key, liveRuns }: ObjectDescription): Promise<DeadRuns | undefined> {
    const footer = await this.#footer(key);
    if (footer === undefined) return undefined;
    if (footer.runs === liveRuns) return { liveRuns, dead: [] };
    const live = new Set((await this.#coordinator.objectRuns(key)).map(({ byteOffset }) => byteOffset));
    const dead = [...footer.listRuns()].filter(({ byteOffset, records }) => records > 0 && !live.has(byteOffset));
    return { liveRuns, dead: dead.map(({ streamId, firstTimestamp }) => ({ streamId, firstTimestamp })) };
  }

  /** An unreadable object must not stop the planning for all others; a job on it reports the error. */
  async #footer(objectKey: string): Promise<SegmentFooter | undefined> {
    return this.#readFooter?.(objectKey).catch(() => undefined);
  }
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

/** For coordinators without `cutRuns`. */
async function findCutRuns(coordinator: Coordinator, streamIds: Iterable<number>): Promise<CutRun[]> {
  const cut = new Map<string, CutRun>();
  for (const streamId of streamIds) {
    const front = await unlessGone(coordinator.findRuns(streamId, 0, ONE_RUN), undefined);
    if (front === undefined) continue;
    const { runs } = front.epoch > 0 ? await unlessGone(coordinator.findRuns(streamId, 0, ALL_RUNS), front) : front;
    const held = front.firstOffset > 0 ? await unlessGone(coordinator.findTrackingRuns(streamId), []) : [];
    for (const run of [...held, ...runs]) {
      const isCut = run.firstOffset < front.firstOffset || run.endOffset < run.nextOffset;
      if (isCut && run.records > 0) cut.set(runName(run), { ...run, logStart: front.firstOffset });
    }
  }
  return [...cut.values()];
}
