/**
 * Loads the stream and run rows of a snapshot straight into the state's pages. They are nearly all of a large
 * snapshot, so no object is built for them.
 */
import { STREAM_NAME_BYTES_MAX } from '../../limits/limits.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import { LIST_COLUMN, STREAM, type StreamRow } from '../state/rows.ts';
import { linkToObject } from '../state/run-links.ts';
import { setConsecutive } from '../state/run-list.ts';
import { keptRunOf, RUN, startOf } from '../state/run-table.ts';
import type { State } from '../state/state.ts';
import { heapBytesOf } from '../state/stream-limit.ts';
import { type ByteReader, PayloadError } from './byte-reader.ts';
import { streamConfig, streamName } from './shared-codecs.ts';
import { RUN_FIELDS } from './snapshot-rows.ts';

/** The numbers that end a stream row. */
const STREAM_FIELDS: Int8Array = Int8Array.of(STREAM.firstOffset, STREAM.nextOffset, STREAM.epoch);
const SLASH = 0x2f;
/** So many of the latest configs are known by their bytes. */
const KNOWN_CONFIGS = 8;

export class StreamLoader {
  readonly #state: State;
  readonly #configs: { readonly bytes: Uint8Array; readonly config: StreamConfig }[] = [];
  /** Of the last stream; -1 before the first. */
  #streamId = -1;
  #runs = 0;
  /** Where its runs end so far. */
  #end = 0;

  constructor(state: State) {
    this.#state = state;
  }

  /** The stream that the rows behind it belong to. */
  get last(): StreamRow {
    if (this.#streamId < 0) throw new PayloadError('a row that belongs to a stream comes before any stream');
    return this.#state.stream(this.#streamId);
  }

  readStream(reader: ByteReader): void {
    this.checkWatermark();
    const state = this.#state;
    const streamId = reader.unsigned();
    if (streamId === 0 || streamId >= state.nextStreamId)
      throw new PayloadError(`stream ${streamId} was never created`);
    const start = reader.position;
    const length = reader.unsigned();
    const from = reader.position;
    if (isPlainName(reader, length)) {
      reader.position += length;
      state.streams.addEncoded(streamId, reader.bytes, from, length, this.#readConfig(reader));
      state.grow(heapBytesOf({ length }));
    } else {
      reader.position = start;
      state.addStream(streamId, streamName.read(reader), this.#readConfig(reader));
    }
    const { numbers, at } = state.streams.latest;
    reader.numbers(numbers, at, STREAM_FIELDS);
    this.#end = numbers[at + STREAM.firstOffset] as number;
    this.#streamId = streamId;
    this.#runs = 0;
  }

  /** Counts the run as `countTracking` and `countVisible` do. */
  readRun(reader: ByteReader): void {
    const state = this.#state;
    const row = state.runs.allocate();
    const run = state.runs.pageOf(row);
    const from = startOf(row);
    reader.numbers(run, from, RUN_FIELDS);
    const first = run[from + RUN.firstOffset] as number;
    const span = run[from + RUN.nextOffset] as number;
    const missing = run[from + RUN.records] as number;
    const end = first + span - (run[from + RUN.endOffset] as number);
    run[from + RUN.nextOffset] = first + span;
    run[from + RUN.endOffset] = end;
    run[from + RUN.records] = span - missing;
    const snapshot = run[from + RUN.snapshot] as number;
    const object = state.objects.get(run[from + RUN.objectNumber] as number);
    if (snapshot > 1 || missing > span || first + span > Number.MAX_SAFE_INTEGER)
      throw this.#badRun(row, 'is impossible');
    if (run[from + RUN.streamId] !== this.#streamId || object?.state !== 'committed')
      throw this.#badRun(row, 'is out of place');
    if (end < first || (first !== this.#end && this.#runs > 0)) throw this.#badRun(row, 'leaves a gap');
    linkToObject(state, object, row);
    const { numbers, at } = state.streams.latest;
    // No row has been freed yet, so those of a stream follow each other.
    setConsecutive(numbers, at + LIST_COLUMN, row - this.#runs, (this.#runs += 1));
    this.#end = end;
    const trackingBytes = run[from + RUN.trackingBytes] as number;
    add(numbers, at + STREAM.snapshotRuns, snapshot);
    add(numbers, at + STREAM.trackingRuns, trackingBytes > 0 ? 1 : 0);
    const logStart = numbers[at + STREAM.firstOffset] as number;
    if (first < logStart && end <= logStart) {
      add(numbers, at + STREAM.heldRuns, 1);
      add(numbers, at + STREAM.heldBytes, run[from + RUN.byteLength] as number);
      return;
    }
    const records = missing === 0 ? end - first : span - missing;
    state.records += records;
    add(numbers, at + STREAM.records, records);
    add(numbers, at + STREAM.userBytes, run[from + RUN.userBytes] as number);
    add(numbers, at + STREAM.trackingBytes, trackingBytes);
    add(numbers, at + STREAM.storedBytes, run[from + RUN.byteLength] as number);
  }

  #badRun(row: number, problem: string): PayloadError {
    const { streamId, firstOffset } = keptRunOf(this.#state.runs, row);
    return new PayloadError(`a run of stream ${streamId} at offset ${firstOffset} ${problem}`);
  }

  /** The runs of the stream that ends here reach its high watermark. */
  checkWatermark(): void {
    if (this.#streamId < 0) return;
    const { numbers, at } = this.#state.streams.latest;
    const nextOffset = numbers[at + STREAM.nextOffset];
    if (this.#end === nextOffset) return;
    throw new PayloadError(`runs of stream ${this.#streamId} end at ${this.#end}, not at ${nextOffset}`);
  }

  #readConfig(reader: ByteReader): StreamConfig {
    return this.#configs.find(({ bytes }) => reader.skipIfNext(bytes))?.config ?? this.#readNewConfig(reader);
  }

  #readNewConfig(reader: ByteReader): StreamConfig {
    const start = reader.position;
    const config = this.#state.configs.share(streamConfig.read(reader));
    const bytes = new Uint8Array(reader.bytes.subarray(start, reader.position));
    if (this.#configs.unshift({ bytes, config }) > KNOWN_CONFIGS) this.#configs.pop();
    return config;
  }
}

/** Whether the next bytes are an ASCII name without a slash, which all hidden streams have. */
function isPlainName({ bytes, position }: ByteReader, length: number): boolean {
  if (length > STREAM_NAME_BYTES_MAX || position + length > bytes.length) return false;
  for (let at = position; at < position + length; at += 1) {
    if ((bytes[at] as number) >= 0x80 || bytes[at] === SLASH) return false;
  }
  return true;
}

function add(numbers: Float64Array, at: number, amount: number): void {
  numbers[at] = (numbers[at] as number) + amount;
}
