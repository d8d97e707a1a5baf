/**
 * Applies `retention.maxBytes` to compacted streams, which are those with `cleanup: 'compact'`. The limit counts only
 * the records that key compaction would leave, whether or not it has run. To count them, the stream is read backwards.
 */
import type { Clock } from '../../base/clock.ts';
import { Slicer } from '../../base/slices.ts';
import type { FoundRun, OversizedStream } from '../../coordinator/coordinator.ts';
import { TRIM_ABOVE } from '../../coordinator/oversized.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import { MIB } from '../../limits/limits.ts';
import { decodeGeneration, isCompacted } from '../../record/generation.ts';
import type { RecordBatch } from '../../record/record-batch.ts';
import { BatchMemory } from '../../record/record-index.ts';
import type { StreamDescription } from '../../record/stream-config.ts';
import { excessEnd, type RecordSource, type RetainedFrom, runsOf } from './retained.ts';
import { BATCH_WORK, RUN_WORK, userBytesOf } from './size-trims.ts';

/** How long replaced values may keep a compacted stream above its limit before the store warns. */
const PATIENCE: number = 30 * 60_000;
/** One read of a stream may use this much of the heap to remember the keys of records that are not compacted yet. */
const KEY_BYTES_MAX: number = 16 * MIB;
const KEY_OVERHEAD_BYTES = 56;
/** A stream needs key compaction if replaced values make up more than this share of the bytes that were read. */
const REPLACED_SHARE = 0.2;

type Size = Pick<OversizedStream, 'maxBytes' | 'userBytes' | 'firstOffset'>;

/**
 * What the last read of a stream found. The stream is not read again while its `maxBytes` stays the same and its size
 * lies between `userBytes` and `restsUpTo`.
 */
interface Look {
  readonly name: string;
  readonly maxBytes: number;
  firstOffset: number;
  userBytes: number;
  restsUpTo: number;
  /** The monotonic time at which to warn. It is `Infinity` if no key compaction is needed, and after the warning. */
  warnsAt: number;
}

export class CompactedSizeTrims {
  readonly #source: RecordSource;
  readonly #clock: Clock;
  readonly #overfull: Set<number>;
  readonly #looks = new Map<number, Look>();
  /** The ids of the streams whose last read found that they need key compaction. */
  readonly #waiting = new Set<number>();
  readonly #slicer = new Slicer();

  /** Keeps in `overfull` the ids of the streams that need key compaction to meet their limit and have no `minLag`. */
  constructor(source: RecordSource, clock: Clock, overfull: Set<number>) {
    this.#source = source;
    this.#clock = clock;
    this.#overfull = overfull;
  }

  /** Forgets every stream that is not in `due`. */
  keepOnly(due: ReadonlySet<number>): void {
    for (const streamId of this.#looks.keys()) if (!due.has(streamId)) this.forget(streamId);
  }

  /** Whether the result of the stream's last read is still valid. Warns if key compaction is long overdue. */
  rests(streamId: number, { maxBytes, userBytes, firstOffset }: Size): boolean {
    const last = this.#looks.get(streamId);
    if (last === undefined) return false;
    if (firstOffset > last.firstOffset) {
      // The result stays valid after a trim, which removes only the oldest records and changes none of the others.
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

  /** Returns the stream's new log start, or `undefined` if it needs no trim. */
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
    // `minLag` keeps records out of key compaction until they are that old. A stream that has it is not put into
    // `overfull`, or it would be rewritten each time that another of its runs reached that age.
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
      // Runs overlap only if a merge was committed during this loop. Their records would then count twice.
      if (runs.length > 0 && found.run.firstOffset < found.from) return undefined;
      runs.push(found);
      await this.#slicer.spend(RUN_WORK);
    }
    const oldest = runs[0];
    const newest = runs.at(-1);
    if (oldest === undefined || newest === undefined) return undefined;
    for (const { run, from } of runs.reverse()) {
      if (run.records > 0 && live.bytes < maxBytes) await this.#count(run, from, maxBytes, live);
    }
    // If the records that key compaction would leave are below the limit, only the oldest runs that hold nothing but
    // replaced values may go. As in any stream, a run goes only if the later runs hold at least `maxBytes`, and the
    // newest run stays.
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
      await this.#slicer.spend(BATCH_WORK + batch.length);
    }
  }
}

/** Counts the bytes that key compaction would leave of a stream. The caller adds the records newest first. */
export class LiveBytes {
  /**
   * The size of the records that would be left. Tombstones do not count, because they expire anyway, and must not cause
   * a trim of the values of other keys.
   */
  bytes = 0;
  readBytes = 0;
  /** The offset of the oldest record that is not known to be replaced. */
  oldestNeeded: number = Infinity;
  readonly #keys = new Set<string>();
  #room: number;
  #replacedBytes = 0;

  constructor(keyBytesMax: number = KEY_BYTES_MAX) {
    this.#room = keyBytesMax;
  }

  get needsCompaction(): boolean {
    return this.#room < 0 || this.#replacedBytes > REPLACED_SHARE * this.readBytes;
  }

  /**
   * Counts one record. `isCompacted` says that key compaction has processed it, so that no older record has the same
   * key, and the key need not be remembered.
   */
  add(batch: RecordBatch, index: number, isCompacted: boolean): void {
    const key = batch.key(index);
    const bytes = userBytesOf(batch, index);
    const name = key === null ? undefined : Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1');
    this.readBytes += bytes;
    if (name !== undefined && this.#keys.has(name)) {
      this.#replacedBytes += bytes;
      return;
    }
    this.oldestNeeded = batch.offset(index);
    if (name !== undefined && !isCompacted && this.#room >= 0) this.#note(name);
    // Once there are too many keys to remember, replaced values cannot be recognised. The count then starts again, and
    // includes only the records that key compaction has already processed.
    if (this.#room < 0 && !isCompacted) this.bytes = 0;
    else if (name === undefined || batch.value(index) !== null) this.bytes += bytes;
  }

  #note(name: string): void {
    this.#keys.add(name);
    this.#room -= name.length + KEY_OVERHEAD_BYTES;
  }
}

function warnOfSize(name: string, userBytes: number, maxBytes: number): void {
  warn(
    'MILLRACE_TABLE_OVER_LIMIT',
    `stream ${name} holds ${userBytes} bytes, above its retention.maxBytes of ${maxBytes}, until key compaction ` +
      'drops its replaced values: check whether compaction is off, paused, failing or held up by keyCompaction.minLag',
  );
}
