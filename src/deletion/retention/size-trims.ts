/**
 * Finds the offset inside a run at which `retention.maxBytes` trims a stream. Removing whole runs is not enough,
 * because merges join a slow stream's oldest records to its newest, and one flush can be larger than the limit.
 */
import { inSlices, Slicer, visit } from '../../base/slices.ts';
import { textBytes } from '../../base/write-text.ts';
import type { FoundRun, OversizedStream } from '../../coordinator/coordinator.ts';
import { TRIM_ABOVE } from '../../coordinator/oversized.ts';
import type { RecordBatch } from '../../record/record-batch.ts';
import { BatchMemory } from '../../record/record-index.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import { type RecordSource, type RetainedFrom, runsOf } from './retained.ts';

const STREAM_WORK = 0.5;
export const RUN_WORK = 1;
export const BATCH_WORK = 40;

/** The result of reading a stream's oldest run. It stays valid while the stream starts at `offset` in that object. */
interface Trim extends RetainedFrom {
  /**
   * How many of the stream's bytes, as the coordinator counts them, do not count against the limit. They are the
   * trimmed or truncated records in runs that are partly live, and the oldest kept record, which cannot be divided.
   */
  readonly sparedBytes: number;
}

export class SizeTrims {
  readonly #source: RecordSource;
  /**
   * The last result for each stream id. The coordinator can only estimate how many bytes of a run are trimmed, so it
   * may list the stream as oversized until compaction rewrites the run. This result saves reading the run again.
   */
  #trims = new Map<number, Trim>();
  readonly #slicer = new Slicer();

  constructor(source: RecordSource) {
    this.#source = source;
  }

  /**
   * Returns the streams that may hold over `TRIM_ABOVE` (1.25) times their `maxBytes`. The caller calls `find` for
   * those that are not compacted.
   */
  async due(): Promise<OversizedStream[]> {
    const due: OversizedStream[] = [];
    const trims = new Map<number, Trim>();
    const judge = (stream: OversizedStream): void => {
      const trim = this.#trims.get(stream.streamId);
      const holds = trim?.objectKey === stream.objectKey && trim.offset === stream.firstOffset;
      if (holds && stream.userBytes - trim.sparedBytes <= TRIM_ABOVE * stream.maxBytes)
        trims.set(stream.streamId, trim);
      else due.push(stream);
    };
    await inSlices(visit(await this.#source.coordinator.oversizedStreams(), STREAM_WORK, judge));
    this.#trims = trims;
    return due;
  }

  /**
   * Finds the highest offset in the oldest run from which the stream still holds `maxBytes`. Returns `undefined` if the
   * stream already starts there, or has changed since `due` listed it.
   */
  async find(stream: OversizedStream, { retention }: StreamConfig): Promise<RetainedFrom | undefined> {
    const { streamId, maxBytes, objectKey, firstOffset } = stream;
    if (maxBytes !== retention.maxBytes) return undefined;
    let oldest: { run: FoundRun; from: number; epoch: number } | undefined;
    let countedBytes = 0;
    let laterBytes = 0;
    for await (const found of runsOf(this.#source.coordinator, streamId)) {
      const { run, from } = found;
      await this.#slicer.spend(RUN_WORK);
      countedBytes += run.userBytes;
      if (oldest === undefined) oldest = run.records > 0 ? found : undefined;
      // Runs overlap only if a merge was committed during this loop. Their records would then count twice.
      else if (run.firstOffset < from) return undefined;
      // A truncated run is not counted, because its metadata does not say how many of its bytes are left.
      else if (run.endOffset === run.nextOffset) laterBytes += run.userBytes;
    }
    if (oldest?.run.objectKey !== objectKey) return undefined;
    const { offset = firstOffset, behindBytes } = await this.#suffix(oldest.run, oldest.from, maxBytes - laterBytes);
    const trim = { offset, epoch: oldest.epoch, objectKey, sparedBytes: countedBytes - laterBytes - behindBytes };
    this.#trims.set(streamId, trim);
    return offset > firstOffset ? trim : undefined;
  }

  /**
   * Reads the run backwards until the records add up to `bytes`. Returns the offset of the record that reaches that
   * sum, if any does, and the size of the records after it.
   */
  async #suffix(run: FoundRun, from: number, bytes: number): Promise<{ offset?: number; behindBytes: number }> {
    let behindBytes = 0;
    for await (const batch of this.#source.segments.scan(run, from, { reverse: true, memory: new BatchMemory() })) {
      for (let index = batch.length - 1; index >= 0; index -= 1) {
        const withRecord = behindBytes + userBytesOf(batch, index);
        if (withRecord >= bytes) return { offset: batch.offset(index), behindBytes };
        behindBytes = withRecord;
      }
      await this.#slicer.spend(BATCH_WORK + batch.length / 4);
    }
    return { behindBytes };
  }
}

export function userBytesOf(batch: RecordBatch, index: number): number {
  let bytes = (batch.key(index)?.length ?? 0) + (batch.value(index)?.length ?? 0);
  for (const [name, value] of batch.headers(index)) bytes += textBytes(name) + (value?.length ?? 0);
  return bytes;
}
