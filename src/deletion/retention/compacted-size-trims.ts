/**
 * Applies `retention.maxBytes` to compacted streams, those with `cleanup: 'compact'`. The limit counts what key
 * compaction would leave, so a compacted stream is read backwards, whether or not compaction runs.
 */
import type { Clock } from '../../base/clock.ts';
import { Slicer } from '../../base/slices.ts';
import type { FoundRun, OversizedStream } from '../../coordinator/coordinator.ts';
import { TRIM_ABOVE } from '../../coordinator/oversized.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import { decodeGeneration, isCompacted } from '../../record/generation.ts';
import { BatchMemory } from '../../record/record-index.ts';
import type { StreamDescription } from '../../record/stream-config.ts';
import { LiveBytes } from './live-bytes.ts';
import { excessEnd, type RecordSource, type RetainedFrom, runsOf } from './retained.ts';

/** How long replaced values may keep a compacted stream above its limit before the store warns. */
const PATIENCE: number = 30 * 60_000;

type Size = Pick<OversizedStream, 'maxBytes' | 'userBytes' | 'firstOffset'>;

interface Look {
  readonly name: string;
  /** The stream is not read again while this stays, and its bytes lie between `userBytes` and `restsUpTo`. */
  readonly maxBytes: number;
  firstOffset: number;
  userBytes: number;
  restsUpTo: number;
  /** Monotonic time; `Infinity` if it needs no key compaction, or has had its warning. */
  warnsAt: number;
}

export class CompactedSizeTrims {
  readonly #source: RecordSource;
  readonly #clock: Clock;
  readonly #overfull: Set<number>;
  readonly #looks = new Map<number, Look>();
  /** The compacted streams whose last look found that they need key compaction. */
  readonly #waiting = new Set<number>();
  readonly #slicer = new Slicer();

  /** Keeps in `overfull` the ids of the compacted streams that need key compaction to meet their limit. */
  constructor(source: RecordSource, clock: Clock, overfull: Set<number>) {
    this.#source = source;
    this.#clock = clock;
    this.#overfull = overfull;
  }

  /** Forgets the other streams. */
  keepOnly(due: ReadonlySet<number>): void {
    for (const streamId of this.#looks.keys()) if (!due.has(streamId)) this.forget(streamId);
  }

  /** Whether the last look at the stream still holds. Warns if it has waited too long for key compaction. */
  rests(streamId: number, { maxBytes, userBytes, firstOffset }: Size): boolean {
    const last = this.#looks.get(streamId);
    if (last === undefined) return false;
    if (firstOffset > last.firstOffset) {
      // A trim takes only the oldest records, and changes nothing about the others.
      last.firstOffset = firstOffset;
      last.userBytes = Math.min(last.userBytes, userBytes);
      last.restsUpTo = Math.min(last.restsUpTo, userBytes + (TRIM_ABOVE - 1) * Math.max(maxBytes, userBytes));
    }
    if (maxBytes !== last.maxBytes || userBytes < last.userBytes) {
      this.forget(streamId);
      return false;
    }
    if (this.#clock.monotonic() >= last.warnsAt) {
      last.warnsAt = Infinity;
      warnOfSize(last.name, userBytes, maxBytes);
    }
    return firstOffset === last.firstOffset && userBytes <= last.restsUpTo;
  }

  /** Where the stream is to start; `undefined` if it stays as it is. */
  async find(stream: StreamDescription): Promise<RetainedFrom | undefined> {
    const { streamId, name, config } = stream;
    const { maxBytes = Infinity } = config.retention;
    const { userBytes, firstOffset } = await this.#source.coordinator.streamTotals(streamId);
    if (this.rests(streamId, { maxBytes, userBytes, firstOffset })) return undefined;
    const last = this.#waiting.has(streamId) ? this.#looks.get(streamId) : undefined;
    const waited = last?.warnsAt ?? this.#clock.monotonic() + PATIENCE;
    this.forget(streamId);
    if (userBytes <= TRIM_ABOVE * maxBytes) return undefined;
    const live = new LiveBytes();
    const remember = (start: number): void => {
      const restsUpTo = userBytes + (TRIM_ABOVE - 1) * Math.max(maxBytes, live.readBytes);
      const warnsAt = live.needsCompaction ? waited : Infinity;
      this.#looks.set(streamId, { name, maxBytes, firstOffset: start, userBytes, restsUpTo, warnsAt });
    };
    const trim = await this.#findTrim(streamId, maxBytes, live).catch((error: unknown) => {
      if (isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT')) remember(firstOffset);
      throw error;
    });
    remember(trim?.offset ?? firstOffset);
    if (live.needsCompaction) this.#waiting.add(streamId);
    // Under `minLag`, each run that ripens would have the stream copied.
    if (live.needsCompaction && config.keyCompaction?.minLag === undefined) this.#overfull.add(streamId);
    return trim;
  }

  forget(streamId: number): void {
    this.#looks.delete(streamId);
    this.#waiting.delete(streamId);
    this.#overfull.delete(streamId);
  }

  async #findTrim(streamId: number, maxBytes: number, live: LiveBytes): Promise<RetainedFrom | undefined> {
    const { coordinator } = this.#source;
    const runs: { run: FoundRun; from: number; epoch: number }[] = [];
    for await (const found of runsOf(coordinator, streamId)) {
      // A merge came in between, so records would count twice.
      if (runs.length > 0 && found.run.firstOffset < found.from) return undefined;
      runs.push(found);
      await this.#slicer.spend(1);
    }
    const [oldest, newest] = [runs[0], runs.at(-1)];
    if (oldest === undefined || newest === undefined) return undefined;
    for (const { run, from } of runs.reverse()) {
      if (run.records > 0 && live.bytes < maxBytes) await this.#count(run, from, maxBytes, live);
    }
    // Replaced values in front of all else go as the runs of any stream do.
    const end =
      live.bytes >= maxBytes ? Infinity : Math.min(await excessEnd(coordinator, streamId, maxBytes), newest.from);
    const offset = Math.min(live.oldestNeeded, end);
    return offset > oldest.from ? { offset, epoch: oldest.epoch, objectKey: oldest.run.objectKey } : undefined;
  }

  async #count(run: FoundRun, from: number, maxBytes: number, live: LiveBytes): Promise<void> {
    const { coordinator, segments } = this.#source;
    const [object] = await coordinator.listObjects({ after: run.objectKey.slice(0, -1), limit: 1 });
    const isClean = object?.key === run.objectKey && isCompacted(decodeGeneration(object.generation));
    for await (const batch of segments.scan(run, from, { reverse: true, memory: new BatchMemory() })) {
      for (let index = batch.length - 1; index >= 0; index -= 1) {
        live.add(batch, index, isClean);
        if (live.bytes >= maxBytes) return;
      }
      await this.#slicer.spend(40 + batch.length);
    }
  }
}

function warnOfSize(name: string, userBytes: number, maxBytes: number): void {
  warn(
    'MILLRACE_TABLE_OVER_LIMIT',
    `stream ${name} holds ${userBytes} bytes, above its retention.maxBytes of ${maxBytes}, until key compaction ` +
      'drops its replaced values: check whether compaction is off, paused, failing or held up by keyCompaction.minLag',
  );
}
