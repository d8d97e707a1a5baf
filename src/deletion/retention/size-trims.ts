/**
 * Finds where `retention.maxBytes` trims a run. Removing whole runs is not enough, for merges join a slow stream's
 * oldest records to its newest, and one flush can be larger than the limit.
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

/** What reading a run has shown. It holds while the stream starts at `offset` of that object. */
interface Trim extends RetainedFrom {
  /** What the coordinator counts beyond the records behind the first readable one. */
  readonly sparedBytes: number;
}

export class SizeTrims {
  readonly #source: RecordSource;
  /** By stream id. The coordinator may name a stream until its run is rewritten, but it is not read again for that. */
  #trims = new Map<number, Trim>();
  readonly #slicer = new Slicer();

  constructor(source: RecordSource) {
    this.#source = source;
  }

  /** The streams to call `find` for. */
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

  /** The last record of the oldest run from which on the stream holds `maxBytes`; `undefined` if it starts there. */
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
      // A merge came in between, so records would count twice.
      else if (run.firstOffset < from) return undefined;
      // How much is left of a truncated run is not known.
      else if (run.endOffset === run.nextOffset) laterBytes += run.userBytes;
    }
    if (oldest?.run.objectKey !== objectKey) return undefined;
    const { offset = firstOffset, behindBytes } = await this.#suffix(oldest.run, oldest.from, maxBytes - laterBytes);
    const trim = { offset, epoch: oldest.epoch, objectKey, sparedBytes: countedBytes - laterBytes - behindBytes };
    this.#trims.set(streamId, trim);
    return offset > firstOffset ? trim : undefined;
  }

  /** Reads backwards until it has `bytes` and a record. Returns the record's offset, and the bytes behind it. */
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
