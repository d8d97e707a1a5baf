/**
 * Finds what the coordinator's totals do not show: the dead records inside live runs. They are summed up by object for
 * each block of streams, and a block is read again only when one of its streams has changed.
 */
import { sideBySide } from '../../base/side-by-side.ts';
import type { CutStamp } from '../../coordinator/job.ts';
import type { CutRun } from '../../coordinator/coordinator.ts';
import { CHUNK_HEADER_BYTES } from '../../segment/chunk-format.ts';
import type { SegmentFooter } from '../../segment/footer.ts';
import { DeadDates } from './deadlines.ts';
import { NumberRows } from './number-rows.ts';
import { configsOf, type Poll } from './view-poll.ts';

/** `keep`: whether the footer is worth a place in a cache. */
export type FooterReader = (objectKey: string, keep: boolean) => Promise<SegmentFooter>;

/** The dead records that a block of streams has in the live runs of one object. */
export interface DeadPart {
  /** Stored bytes. */
  bytes: number;
  readonly dates: DeadDates;
  /** What the footer said of runs with several chunks. */
  estimates?: NumberRows;
}

const COLUMN = { byteOffset: 0, logStart: 1, endOffset: 2, bytes: 3 };
const RUN_WORK = 4;

interface Known {
  /** `undefined` if the block must be read again. */
  stamp: CutStamp['stamp'] | undefined;
  readonly parts: Map<string, DeadPart>;
}

export class DeadRecords {
  /** By first stream id. */
  #known = new Map<number, Known>();

  /** By object key. */
  async load(poll: Poll): Promise<Map<string, DeadPart[]>> {
    const { coordinator, changed, slicer } = poll;
    const blocks = new Map<number, Known>();
    const parts = new Map<string, DeadPart[]>();
    for (const block of await coordinator.cutStamps()) {
      let known = this.#known.get(block.from);
      const isReconfigured = changed === 'all' || [...changed.keys()].some((id) => id >= block.from && id < block.to);
      if (known?.stamp === undefined || known.stamp !== block.stamp || isReconfigured)
        known = await readBlock(poll, block, known);
      blocks.set(block.from, known);
      for (const [key, part] of known.parts) parts.getOrInsert(key, []).push(part);
      await slicer.spend(known.parts.size + (changed === 'all' ? 0 : changed.size / 16));
    }
    this.#known = blocks;
    return parts;
  }
}

async function readBlock(poll: Poll, { from, to, stamp }: CutStamp, before: Known | undefined): Promise<Known> {
  const runs = await poll.coordinator.cutRuns({ from, to });
  const streamIds = runs.map(({ streamId }) => streamId);
  const configs = poll.shortestDeadline === Infinity ? undefined : (poll.known ?? (await configsOf(poll, streamIds)));
  const byObject = Map.groupBy(runs, ({ objectKey }) => objectKey);
  await poll.slicer.spend(RUN_WORK * runs.length);
  const known: Known = { stamp, parts: new Map() };
  await sideBySide([...byObject], async ([key, cut]) => {
    // An object that is newer than the poll may hold streams whose configs the poll does not know.
    if (!poll.objects.has(key)) known.stamp = undefined;
    const estimates = before?.parts.get(key)?.estimates;
    const needsFooter = cut.some((run) => estimateOf(run, estimates) === undefined);
    const footer = needsFooter ? await poll.footer(key, true) : undefined;
    const part: DeadPart = { bytes: 0, dates: new DeadDates() };
    for (const run of cut.sort((left, right) => left.byteOffset - right.byteOffset)) {
      const estimate =
        footer === undefined ? estimateOf(run, estimates) : deadBytesOf(run, run.chunks > 1 ? footer : undefined);
      if (estimate === undefined) known.stamp = undefined;
      else if (run.chunks > 1)
        (part.estimates ??= new NumberRows()).add(run.byteOffset, run.logStart, run.endOffset, estimate);
      const bytes = estimate ?? deadBytesOf(run, undefined);
      part.bytes += bytes;
      if (bytes > 0 && configs !== undefined) part.dates.add(configs.get(run.streamId), run.firstTimestamp);
    }
    known.parts.set(key, part);
  });
  return known;
}

/** The run's dead bytes, unless it takes the footer to tell. */
function estimateOf(run: CutRun, estimates: NumberRows | undefined): number | undefined {
  if (run.chunks <= 1) return deadBytesOf(run, undefined);
  const row = estimates?.find(COLUMN.byteOffset, run.byteOffset);
  if (row === undefined || estimates?.get(row, COLUMN.logStart) !== run.logStart) return undefined;
  return estimates.get(row, COLUMN.endOffset) === run.endOffset ? estimates.get(row, COLUMN.bytes) : undefined;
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
