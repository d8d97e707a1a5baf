/** Divides a feed's index into *parts*, each small enough for one compaction job, and finds their dead entries. */
import { sideBySide } from '../../base/side-by-side.ts';
import { SeededRandom } from '../../base/random.ts';
import { PAGE_RUNS } from '../../coordinator/run-pages.ts';
import type { FoundRun } from '../../coordinator/coordinator.ts';
import { isInlineKey } from '../../coordinator/object-key.ts';
import { unlessGone } from '../../coordinator/unless-gone.ts';
import { runName } from '../../compaction/common/tracking-runs.ts';
import { addEntries, chunkFrom, type Entry, isUnreadable, judgeEntries, type Judging } from './entry-judge.ts';
import type { DeadEntries, Verdicts } from '../../compaction/rewrite/page-rewriter.ts';

/** A group of objects, by their `keys`, with all the runs that the index has in them. */
export interface IndexPart {
  readonly keys: string[];
  readonly runs: FoundRun[];
  bytes: number;
  /** The entries of this part that `sampleIndex` has picked and judged. */
  readonly sample: Entry[];
}

const SAMPLE = { places: 32, entriesEach: 8 };
/**
 * This many entries are judged together, so that those of one stream share their lookups. They take about 10 MiB of
 * heap.
 */
const ENTRIES_AT_ONCE = 65_536;
const ENTRY_BYTES_MIN = 4;
/** What each step costs in microseconds, roughly. A `Slicer` adds the costs up to decide when to pause. */
const WORK = { question: 8, run: 2, batch: 64, byte: 1 / 32 };

/**
 * Returns the parts in the order of positions, without inline objects. An object with more than `maxBytes` of the index
 * is a part by itself.
 */
export async function indexParts(
  { coordinator, spend }: Judging,
  streamId: number,
  { maxInputs, maxBytes }: { readonly maxInputs: number; readonly maxBytes: number },
): Promise<IndexPart[]> {
  const byKey = new Map<string, IndexPart>();
  const parts: IndexPart[] = [];
  for (let from: number | undefined = 0; from !== undefined;) {
    const found = coordinator.findRuns(streamId, from, { maxRuns: PAGE_RUNS, maxBytes: Number.MAX_SAFE_INTEGER });
    const runs: readonly FoundRun[] = (await unlessGone(found, undefined))?.runs ?? [];
    for (const run of runs.filter(({ objectKey }) => !isInlineKey(objectKey))) {
      let part = byKey.get(run.objectKey);
      if (part === undefined) {
        part = parts.at(-1);
        if (part === undefined || part.keys.length >= maxInputs || part.bytes + run.byteLength > maxBytes) {
          parts.push((part = { keys: [], runs: [], bytes: 0, sample: [] }));
        }
        part.keys.push(run.objectKey);
        byKey.set(run.objectKey, part);
      }
      part.runs.push(run);
      part.bytes += run.byteLength;
    }
    await spend(WORK.question + WORK.run * runs.length);
    from = runs[PAGE_RUNS - 1]?.endOffset;
  }
  return parts;
}

/**
 * Picks up to 256 random entries, from places that are spread evenly over the index's bytes, judges them, and adds each
 * to its part's `sample`.
 */
export async function sampleIndex(judging: Judging, parts: readonly IndexPart[]): Promise<void> {
  const runs = parts.flatMap((part) => part.runs.filter(({ records }) => records > 0).map((run) => ({ part, run })));
  const bytes = runs.reduce((sum, { run }) => sum + run.byteLength, 0);
  const random = new SeededRandom(bytes);
  const places = Array.from({ length: SAMPLE.places }, (_, at) => (at * bytes + random.below(bytes)) / SAMPLE.places);
  const chunks: { part: IndexPart; run: FoundRun; chunk: number; wanted: number }[] = [];
  let start = 0;
  for (const { part, run } of runs) {
    while ((places[0] ?? Infinity) < start + run.byteLength) {
      const chunk = Math.floor((((places.shift() as number) - start) / run.byteLength) * run.chunks);
      const last = chunks.at(-1);
      if (last?.run === run && last.chunk === chunk) last.wanted += SAMPLE.entriesEach;
      else chunks.push({ part, run, chunk, wanted: SAMPLE.entriesEach });
    }
    start += run.byteLength;
  }
  const starts = await chunkStarts(judging, chunks);
  await sideBySide([...chunks.entries()], async ([at, { part, run, wanted }]) => {
    const pages = await chunkFrom(judging, run, starts[at] as number);
    const entries: Entry[] = [];
    if (typeof pages !== 'string') addEntries(pages, entries);
    for (let taken = 0; taken < wanted && entries.length > 0; taken += 1) {
      part.sample.push(entries[random.below(entries.length)] as Entry);
    }
  });
  const sample = parts.flatMap((part) => part.sample).sort((left, right) => left.firstOffset - right.firstOffset);
  await judgeEntries(judging, sample);
}

/**
 * Returns the first offset of each chunk. These offsets are in the *footer*, the table of contents at a segment's end.
 * Footers are read one at a time, because each may take megabytes. If a footer is unreadable, the run's first offset is
 * returned instead.
 */
async function chunkStarts(
  { segments, spend }: Judging,
  chunks: readonly { run: FoundRun; chunk: number }[],
): Promise<number[]> {
  const starts: number[] = [];
  for (const { run, chunk } of chunks) {
    const footer = chunk === 0 ? undefined : await segments.footer(run.objectKey, true).catch(unlessUnreadable);
    const entry = footer?.findRunAt(run.byteOffset);
    starts.push((entry && footer?.chunkFirstOffset(entry.firstChunk + chunk)) ?? run.firstOffset);
    await spend(footer?.runs ?? 0);
  }
  return starts;
}

function unlessUnreadable(error: unknown): undefined {
  if (isUnreadable(error)) return undefined;
  throw error;
}

/** Judges every entry of the runs, and returns the verdicts for the runs that have a dead entry. */
export async function findDeadEntries(judging: Judging, runs: readonly FoundRun[]): Promise<DeadEntries> {
  const dead = new Map<string, Verdicts>();
  let waiting: { readonly run: FoundRun; readonly ordinal: number; readonly from: number; readonly to: number }[] = [];
  let entries: Entry[] = [];
  const judge = async (): Promise<void> => {
    await judgeEntries(judging, entries);
    for (const { run, ordinal, from, to } of waiting) {
      let verdicts = dead.get(runName(run));
      for (let at = from, bit = ordinal; at < to; at += 1, bit += 1) {
        const { isDead, lost, count } = entries[at] as Entry;
        if (!isDead) continue;
        verdicts ??= { dead: bitsFor(run), lost: bitsFor(run), partlyLost: new Map() };
        setBit(verdicts.dead, bit);
        if (lost === count) setBit(verdicts.lost, bit);
        else if (lost > 0) verdicts.partlyLost.set(bit, lost);
      }
      if (verdicts !== undefined) dead.set(runName(run), verdicts);
    }
    waiting = [];
    entries = [];
  };
  for (const run of runs.filter(({ records }) => records > 0)) {
    let ordinal = 0;
    for await (const pages of judging.segments.scan(run, run.firstOffset)) {
      const from = entries.length;
      addEntries(pages, entries);
      waiting.push({ run, ordinal, from, to: entries.length });
      ordinal += entries.length - from;
      await judging.spend(WORK.batch + WORK.byte * pages.frameBytes);
      if (entries.length >= ENTRIES_AT_ONCE) await judge();
    }
  }
  await judge();
  return dead;
}

function bitsFor({ userBytes }: FoundRun): Uint8Array {
  return new Uint8Array(Math.ceil(userBytes / ENTRY_BYTES_MIN / 8));
}

function setBit(bits: Uint8Array, index: number): void {
  bits[index >>> 3] = (bits[index >>> 3] as number) | (1 << (index & 7));
}
