/**
 * Reads a stream backwards, across memtable and segments. As forwards, each step asks anew where the next offset lies,
 * so flushes, merges and deletions may happen between any two steps.
 */
import { READ_COST } from '../base/loop-share.ts';
import { type FoundRuns, ONE_RUN } from '../coordinator/coordinator.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { readFrameHeader } from '../record/frame-reader.ts';
import { RecordBatch } from '../record/record-batch.ts';
import { BatchMemory } from '../record/record-index.ts';
import { BackwardScan } from './backward-scan.ts';
import {
  type BatchSource,
  checkReadable,
  countTruncations,
  type CursorStart,
  type CursorTarget,
  truncated,
} from './batch-cursor.ts';
import { CutWatch } from './cut-watch.ts';
import type { Halt } from './halt.ts';
import { LostObjects } from './lost-objects.ts';
import type { BatchReadOptions } from './read-options.ts';
import { RunsBefore } from './runs-before.ts';
import { batchesOf, close, type Steps, wait } from './steps.ts';
import { TimeFilter } from './time-filter.ts';
import { TimeScan } from './time-scan.ts';

/** Yields every record below `start.offset`, newest first, in batches that are never empty. */
export function stepsBefore(
  source: BatchSource,
  target: CursorTarget,
  start: CursorStart,
  options: BatchReadOptions,
  halt: Halt,
): Steps<RecordBatch> {
  return new BackwardCursor(source, target, start, options, halt).batches();
}

export function readBatchesBefore(...given: Parameters<typeof stepsBefore>): AsyncGenerator<RecordBatch> {
  return batchesOf(stepsBefore(...given));
}

class BackwardCursor {
  readonly #source: BatchSource;
  readonly #target: CursorTarget;
  readonly #options: BatchReadOptions;
  /** The log start when the reading began. */
  readonly #firstOffset: number;
  /** No record below it is wanted. */
  readonly #lowest: number;
  readonly #halt: Halt;
  readonly #memory: BatchMemory | undefined;
  readonly #scan: BackwardScan;
  readonly #filter: TimeFilter | undefined;
  readonly #timeScan: TimeScan | undefined;
  #runs: RunsBefore | undefined;
  readonly #cutWatch: CutWatch;
  /** What is left to read lies below it. */
  #end: number;
  /** One past the first record that was delivered, which any cut of delivered records takes; 0 before that. */
  #deliveredEnd = 0;
  /** Records that are still wanted. */
  #left: number;
  /** The truncations of this process, and the epoch of the stream, that are accounted for. */
  #truncations: number;
  #epoch: number;

  constructor(source: BatchSource, target: CursorTarget, start: CursorStart, options: BatchReadOptions, halt: Halt) {
    this.#source = source;
    this.#target = target;
    this.#options = options;
    this.#firstOffset = start.firstOffset;
    this.#lowest = (start.endOffset ?? -1) + 1;
    this.#halt = halt;
    this.#memory = options.reuse === true || halt.reusesMemory ? new BatchMemory() : undefined;
    this.#scan = new BackwardScan(source.segments, this.#memory);
    this.#filter = TimeFilter.of(options);
    this.#timeScan = this.#filter && new TimeScan(source.segments, this.#filter, this.#memory, true);
    this.#cutWatch = new CutWatch(source.coordinator, source.segments, target.streamId, start);
    this.#end = start.offset;
    this.#left = options.limit ?? Infinity;
    this.#truncations = countTruncations(source, target);
    this.#epoch = start.epoch;
  }

  *batches(): Steps<RecordBatch> {
    const { coordinator, loopShare, tail } = this.#source;
    const lostObjects = new LostObjects(coordinator);
    let pause = loopShare.pause(READ_COST);
    if (pause !== undefined) yield pause;
    for (this.#check(); this.#end > this.#lowest; this.#check()) {
      let runs: AsyncGenerator<RecordBatch, undefined> | undefined;
      try {
        const first = tail.unflushed.firstOffset(this.#target.streamId) ?? Infinity;
        if (this.#end <= first) runs = this.#readRuns();
        let batch = runs === undefined ? this.#readMemory(first) : (yield* wait(runs.next())).value;
        for (; batch !== undefined; batch = runs && (yield* wait(runs.next())).value) {
          // A truncation while the batch was on its way may have voided it.
          if (this.#check()) break;
          lostObjects.found();
          this.#end = batch.firstOffset;
          const inRange = batch.rest(batch.countBefore(this.#lowest));
          const asked = this.#filter?.apply(inRange) ?? inRange;
          if (asked.length > 0) yield this.#deliver(asked.reversed());
          if (this.#lowest > 0 && this.#end <= this.#lowest) return;
          if (this.#filter && this.#target.givesUp?.(this.#end, this.#filter.passedBytes) === true) return;
          pause = loopShare.pause(batch.length > 0 ? batch.frameBytes : READ_COST);
          if (pause !== undefined) yield pause;
          if (this.#check()) break;
        }
      } catch (error) {
        yield lostObjects.lookAgain(error);
      } finally {
        close(runs);
      }
    }
  }

  /** Throws when the reading cannot go on. Returns whether this process has truncated since the last call. */
  #check(): boolean {
    checkReadable(this.#source, this.#options.signal, this.#halt);
    const { count, lowest } = this.#source.tail.unflushed.truncations(this.#target.streamId, this.#truncations);
    if (count === this.#truncations) return false;
    if (lowest < this.#deliveredEnd) throw truncated(this.#target, this.#deliveredEnd);
    this.#truncations = count;
    this.#end = Math.min(this.#end, lowest);
    return true;
  }

  #deliver(batch: RecordBatch): RecordBatch {
    batch.forbidTransfer();
    this.#left -= batch.length;
    if (this.#deliveredEnd > 0) return batch;
    this.#deliveredEnd = batch.firstOffset + 1;
    this.#cutWatch.delivered(batch.first(1));
    this.#target.reached?.(this.#deliveredEnd);
    return batch;
  }

  /** The next records from `first` on, as a forward batch. Without any, it moves the end over their offsets. */
  #readMemory(first: number): RecordBatch | undefined {
    const { streamId, name } = this.#target;
    // One record takes one frame, which is the least that is returned.
    const frames = this.#source.tail.unflushed.readBefore(
      streamId,
      this.#end,
      this.#left === 1 && this.#filter === undefined ? 1 : this.#scan.readBytes,
    );
    if (frames === undefined) {
      this.#end = first;
      return undefined;
    }
    this.#scan.took(frames.length);
    const origin = { name: `the memtable of ${name}`, baseOffset: 0 };
    const batch = RecordBatch.decode(frames, origin, first, this.#end, this.#memory);
    if (batch.length > 0) return batch;
    // Offsets that a salvage found lost have a frame without records.
    this.#end = Math.max(first, readFrameHeader(new DataView(frames.buffer, frames.byteOffset), 0).firstOffset);
    return undefined;
  }

  /** The same for the runs that one lookup finds. */
  async *#readRuns(): AsyncGenerator<RecordBatch, undefined> {
    const { coordinator, removals, segments } = this.#source;
    let lookedAt = removals.count;
    this.#runs ??= new RunsBefore(coordinator, this.#target.streamId);
    const found = await this.#runs.find(this.#end);
    if (found.epoch > this.#epoch) await this.#checkEpoch(found);
    checkReadable(this.#source, this.#options.signal, this.#halt);
    let { firstOffset } = found;
    if (found.runs.length === 0) this.#finish(firstOffset, firstOffset);
    const from = Math.max(firstOffset, this.#lowest);
    const whole = this.#timeScan?.wholeRuns(found.runs) ?? found.runs;
    const prefetch = segments.prefetch(whole, { from, to: this.#end, limit: this.#left });
    for (const run of found.runs) {
      if (this.#end <= this.#lowest) return;
      const end = Math.min(this.#end, run.endOffset);
      const skipping = this.#timeScan?.batches(run, from, end);
      for await (const batch of skipping ?? this.#scan.batches(run, found.firstOffset, end, prefetch)) {
        if (removals.count !== lookedAt) {
          lookedAt = removals.count;
          const now = await coordinator.findRuns(this.#target.streamId, 0, ONE_RUN);
          if (now.epoch !== found.epoch) return;
          firstOffset = now.firstOffset;
        }
        if (batch.length === 0 && skipping === undefined) continue;
        if (batch.firstOffset < firstOffset) return;
        yield batch;
      }
      if (run.firstOffset <= firstOffset) {
        this.#finish(Math.max(run.firstOffset, found.firstOffset), firstOffset);
        return;
      }
      this.#end = run.firstOffset;
    }
  }

  /** Everything from `reached` on was read, and the log starts at `firstOffset` now. */
  #finish(reached: number, firstOffset: number): void {
    const [from, to] = [Math.max(this.#firstOffset, this.#lowest), Math.min(this.#end, reached)];
    this.#end = 0;
    if (to <= from) return;
    if (this.#options.onTrimmed === 'error') throw overtaken(this.#target.name, from, to, firstOffset);
    this.#options.skipped?.(from, to);
  }

  /** Only the epoch tells of a truncation by another process. */
  async #checkEpoch({ epoch }: FoundRuns): Promise<void> {
    if (this.#deliveredEnd > 0) {
      const found = await this.#source.coordinator.findRuns(this.#target.streamId, this.#deliveredEnd - 1, ONE_RUN);
      if (await this.#cutWatch.wasCut(found)) throw truncated(this.#target, this.#deliveredEnd);
    }
    this.#epoch = epoch;
  }
}

function overtaken(stream: string, from: number, to: number, firstOffset: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_OFFSET_OUT_OF_RANGE',
    `${stream}: offsets ${from} to ${to - 1} were removed before the backward read reached them: read again`,
    { details: { stream, offset: to - 1, firstOffset } },
  );
}
