/**
 * Judges which entries of a feed's index are dead. It looks only at committed state, so no crash can bring a dead
 * entry's records back, and a verdict stays true however late it is used.
 */
import { sideBySide } from '../../base/side-by-side.ts';
import { required } from '../../base/assert.ts';
import { readExpiries } from '../../coordinator/expiry-markers.ts';
import type { Coordinator, FindLimits, FoundRun, FoundRuns } from '../../coordinator/coordinator.ts';
import { unlessGone } from '../../coordinator/unless-gone.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { CHUNK_RAW_BYTES_TARGET } from '../../limits/limits.ts';
import { isGap } from '../../record/feed-entries.ts';
import { readEntries } from '../../record/feed-page.ts';
import type { RecordBatch } from '../../record/record-batch.ts';
import type { SegmentFooter } from '../../segment/footer.ts';

/** The functions with which pruning reads segments on the store's thread. */
export interface RunAccess {
  scan(run: FoundRun, from: number, options?: { readonly readBytes?: number }): AsyncIterable<RecordBatch>;
  footer(objectKey: string, keep: boolean): Promise<SegmentFooter>;
}

export interface Judging {
  readonly coordinator: Coordinator;
  readonly segments: RunAccess;
  /** Counts work, and returns a pause to await when one is due. Throws if the pruning was cancelled. */
  readonly spend: (work: number) => Promise<void> | undefined;
}

export interface Entry {
  readonly streamId: number;
  readonly firstOffset: number;
  readonly count: number;
  readonly epoch: number;
  isDead: boolean;
  /** How many of its first records retention, a trim or a deletion has taken. */
  lost: number;
}

const STREAMS_AT_ONCE = 256;
const SOME_RUNS: FindLimits = { maxRuns: 8, maxBytes: Number.MAX_SAFE_INTEGER };
/** What each step costs in microseconds, roughly. A `Slicer` adds the costs up to decide when to pause. */
const WORK = { groupedEntry: 0.25, judgedEntry: 0.5, question: 8, chunk: 128, byte: 1 / 256 };

/** Adds the entries of `pages` to `entries` in their stored order, and leaves out gaps. */
export function addEntries(pages: RecordBatch, entries: Entry[]): void {
  const add = (streamId: number, firstOffset: number, count: number, epoch: number): void => {
    if (!isGap(streamId)) entries.push({ streamId, firstOffset, count, epoch, isDead: false, lost: 0 });
  };
  for (let index = 0; index < pages.length; index += 1) {
    readEntries(required(pages.value(index) ?? undefined, 'a page is no tombstone'), { add });
  }
}

/** Sets `isDead` and `lost` in each entry. */
export async function judgeEntries(judging: Judging, entries: readonly Entry[]): Promise<void> {
  const byStream = new Map<number, [Entry, ...Entry[]]>();
  for (const entry of entries) {
    const known = byStream.get(entry.streamId);
    if (known === undefined) byStream.set(entry.streamId, [entry]);
    else known.push(entry);
    const pause = judging.spend(WORK.groupedEntry);
    if (pause !== undefined) await pause;
  }
  const streams = [...byStream.values()];
  for (let from = 0; from < streams.length; from += STREAMS_AT_ONCE) {
    const asked = streams.slice(from, from + STREAMS_AT_ONCE);
    const questions = asked.map(([{ streamId, firstOffset }]) => ({ streamId, fromOffset: firstOffset }));
    const answers = await judging.coordinator.findManyRuns(questions, SOME_RUNS);
    await judging.spend(WORK.question * asked.length);
    await sideBySide([...asked.entries()], async ([at, own]) => {
      const answer = required(answers[at], 'each question has an answer');
      if (answer === 'unchanged') return;
      const records = new StoredRecords(judging, answer === 'gone' ? undefined : answer);
      for (const entry of own) {
        entry.isDead = !(await records.mayHave(entry));
        entry.lost = Math.max(0, Math.min(entry.count, records.logStart - entry.firstOffset));
        await judging.spend(WORK.judgedEntry);
      }
      await keepExpiries(judging, own);
    });
  }
}

/**
 * Keeps an entry alive while an expiry marker points into it, so that consumers who pass the entry can still be told
 * that they have missed a tombstone. An entry whose positions are all lost stays dead, because its gap tells them of
 * the loss.
 */
async function keepExpiries({ coordinator, spend }: Judging, entries: readonly Entry[]): Promise<void> {
  const emptied = entries.filter(({ isDead, lost, count }) => isDead && lost < count);
  if (emptied[0] === undefined) return;
  const { offsets } = await readExpiries(coordinator, emptied[0].streamId);
  await spend(WORK.question);
  for (const entry of emptied) {
    entry.isDead = !offsets.some((offset) => offset >= entry.firstOffset && offset < entry.firstOffset + entry.count);
  }
}

/**
 * Returns the first records that a scan of the run yields from the offset `from` on, or `'none'` if it yields none. A
 * corrupt or missing run gives `'unreadable'` rather than an error, so that the pruning can go on without it.
 */
export async function chunkFrom(
  { segments, spend }: Judging,
  run: FoundRun,
  from: number,
): Promise<RecordBatch | 'none' | 'unreadable'> {
  try {
    for await (const batch of segments.scan(run, from, { readBytes: 2 * CHUNK_RAW_BYTES_TARGET })) {
      await spend(WORK.chunk + WORK.byte * batch.frameBytes);
      return batch;
    }
    return 'none';
  } catch (error) {
    if (isUnreadable(error)) return 'unreadable';
    throw error;
  }
}

export function isUnreadable(error: unknown): boolean {
  const codes = ['ERR_MILLRACE_OBJECT_NOT_FOUND', 'ERR_MILLRACE_SEGMENT_CORRUPT'] as const;
  return codes.some((code) => isMillraceError(error, code));
}

/** The result of reading a stream's offsets [`from`, `to`), which is kept for the following entries. */
interface ReadSpan {
  readonly from: number;
  readonly to: number;
  readonly records: Awaited<ReturnType<typeof chunkFrom>>;
}

/**
 * Checks, entry after entry, whether one stream still has records for it. It reuses the last lookup and the last chunk,
 * because the offsets of the entries ascend, except after a truncation.
 */
class StoredRecords {
  readonly #judging: Judging;
  /** The coordinator's latest answer, or `undefined` if the stream is deleted. */
  #found: FoundRuns | undefined;
  /** The last chunk that was read. It belongs to a run in `#found`, and is forgotten when `#found` changes. */
  #span: ReadSpan | undefined;

  constructor(judging: Judging, found: FoundRuns | undefined) {
    this.#judging = judging;
    this.#found = found;
  }

  get logStart(): number {
    return this.#found?.firstOffset ?? Infinity;
  }

  async mayHave({ streamId, firstOffset, count, epoch }: Entry): Promise<boolean> {
    const end = firstOffset + count;
    for (let next = firstOffset; this.#found !== undefined;) {
      const found = this.#found;
      // The entry was made after a truncation that is not committed yet, so the runs say nothing about its records.
      if (found.epoch < epoch) return true;
      const offset = Math.max(next, found.firstOffset);
      if (offset >= end) return false;
      if (offset >= found.nextOffset) return found.epoch === epoch;
      const run = found.runs.find((known) => known.firstOffset <= offset && offset < known.endOffset);
      if (run === undefined) {
        this.#found = await unlessGone(this.#judging.coordinator.findRuns(streamId, offset, SOME_RUNS), undefined);
        this.#span = undefined;
        await this.#judging.spend(WORK.question);
        continue;
      }
      if (run.epoch <= epoch && run.records === run.nextOffset - run.firstOffset) return true;
      const { records, to } = await this.#spanAt(run, offset);
      if (records === 'unreadable') return true;
      next = to;
      if (records === 'none') continue;
      const index = records.countBefore(offset);
      // Only the first record from `offset` on needs a check. If its offset or epoch is too high for the entry, so are
      // those of all later records.
      if (index < records.length) return records.offset(index) < end && records.epoch(index) <= epoch;
    }
    return false;
  }

  async #spanAt(run: FoundRun, from: number): Promise<ReadSpan> {
    if (this.#span !== undefined && this.#span.from <= from && from < this.#span.to) return this.#span;
    const records = run.records === 0 ? 'none' : await chunkFrom(this.#judging, run, from);
    this.#span = { from, to: typeof records === 'string' ? run.endOffset : records.nextOffset, records };
    return this.#span;
  }
}
