/**
 * Finds the dead records inside live runs, which the coordinator's totals do not show. A trim or a truncation leaves
 * them when it cuts through a run.
 *
 * The coordinator lists such runs by *blocks*, which are ranges of stream ids, and gives each block a *stamp* that
 * changes when those runs do. This file sums up the dead records by block and object, and reads a block again only when
 * its stamp or a stream's config may have changed, or the last read was incomplete.
 *
 * The sizes of chunks come from the footers, because an estimate from the share of dead offsets misses a few large
 * records among many small ones.
 */
import { sideBySide } from '../../base/side-by-side.ts';
import type { CutStamp } from '../../coordinator/job.ts';
import type { CutRun } from '../../coordinator/coordinator.ts';
import { CHUNK_HEADER_BYTES } from '../../segment/chunk-format.ts';
import type { SegmentFooter } from '../../segment/footer.ts';
import { DeadDates } from './deadlines.ts';
import { NumberRows } from './number-rows.ts';
import { configsOf, type Poll } from './view-poll.ts';

/** Reads an object's footer. `keep` says whether the footer is worth caching. */
export type FooterReader = (objectKey: string, keep: boolean) => Promise<SegmentFooter>;

/** The dead records that a block of streams has in the live runs of one object. */
export interface DeadPart {
  /** The bytes that these records take in the object. */
  bytes: number;
  readonly dates: DeadDates;
  /**
   * The dead bytes of each run with several chunks, as computed from the footer, so that the footer need not be read
   * again.
   */
  estimates?: NumberRows;
}

const COLUMN = { byteOffset: 0, logStart: 1, endOffset: 2, bytes: 3 };
const RUN_WORK = 4;

interface Known {
  /** The block's stamp when it was read, or `undefined` if it must be read again. */
  stamp: CutStamp['stamp'] | undefined;
  readonly parts: Map<string, DeadPart>;
}

export class DeadRecords {
  /** What was read of each block, by the block's first stream id. */
  #known = new Map<number, Known>();

  /** Returns the dead records of each object, by its key. */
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
    // This object was committed after the view listed the objects, and may hold streams whose configs the view does not
    // know. So the next view reads the block again.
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

/** Returns the run's dead bytes, or `undefined` if the footer must be read to find them. */
function estimateOf(run: CutRun, estimates: NumberRows | undefined): number | undefined {
  if (run.chunks <= 1) return deadBytesOf(run, undefined);
  const row = estimates?.find(COLUMN.byteOffset, run.byteOffset);
  if (row === undefined || estimates?.get(row, COLUMN.logStart) !== run.logStart) return undefined;
  return estimates.get(row, COLUMN.endOffset) === run.endOffset ? estimates.get(row, COLUMN.bytes) : undefined;
}

/**
 * Computes the run's dead bytes. That is exact for whole chunks, and is estimated from the share of dead offsets within
 * a chunk. Without a footer, the run counts as one chunk.
 */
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
