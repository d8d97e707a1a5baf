/**
 * All streams, by id, by name and by config. They lie in pages of numbers, and only whoever asks for one gets an
 * object.
 */
import { required } from '../../base/assert.ts';
import { NumberPool } from '../../base/number-pool.ts';
import { hashOfBytes, StreamTable } from '../../base/stream-table.ts';
import { type Sliced, visit } from '../../base/slices.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import { isConfigured } from '../select-streams.ts';
import { ID_COLUMN, NAME_COLUMN, nameIn, STREAM, STREAM_NUMBERS, type StreamPage, StreamRow } from './rows.ts';

const PAGE_BITS = 7;
const PAGE_STREAMS: number = 2 ** PAGE_BITS;
const PAGE_MASK: number = PAGE_STREAMS - 1;
const TEXT_BYTES_MIN: number = 16 * PAGE_STREAMS;
const NO_TEXT: Buffer = Buffer.alloc(0);

export class StreamRows {
  /** How many have a setting that differs from its default. */
  configuredCount: number = 0;
  /** Where the numbers of the stream are that was added last. */
  readonly latest: { numbers: Float64Array; at: number } = { numbers: new Float64Array(0), at: 0 };
  readonly #pages: StreamPage[] = [];
  readonly #lists: NumberPool = new NumberPool();
  /** A slot is the number of a page, and an index in it. */
  readonly #slots: StreamTable<number> = new StreamTable((slot) => nameIn(this.#pageOf(slot), slot & PAGE_MASK));
  readonly #freeSlots: number[] = [];
  readonly #uses: Map<StreamConfig, { streams: number; readonly isConfigured: boolean }> = new Map();

  get size(): number {
    return this.#slots.size;
  }

  /** Those that streams have. */
  configs(): IteratorObject<StreamConfig> {
    return this.#uses.keys();
  }

  has(streamId: number): boolean {
    return this.#slots.get(streamId) !== undefined;
  }

  get(streamId: number): StreamRow | undefined {
    const slot = this.#slots.get(streamId);
    return slot === undefined ? undefined : this.#rowAt(slot);
  }

  named(name: string): StreamRow | undefined {
    const slot = this.#slots.named(name);
    return slot === undefined ? undefined : this.#rowAt(slot);
  }

  /** By ascending id, if they were added in that order. */
  *values(): Generator<StreamRow, undefined> {
    for (const slot of this.#slots.values()) yield this.#rowAt(slot);
  }

  /** Calls `action` in no order. With `test`, only for streams whose config differs from the default and passes it. */
  *visit(action: (stream: StreamRow) => unknown, test?: (config: StreamConfig) => boolean): Sliced<void> {
    const wanted = new Set<StreamConfig | undefined>();
    yield* visit(this.#uses, 0.5, ([config, uses]) => {
      if (test === undefined || (uses.isConfigured && test(config))) wanted.add(config);
    });
    for (const page of wanted.size === 0 ? [] : this.#pages) {
      if (test === undefined || page.configured > 0) yield visitPage(page, wanted, action);
    }
  }

  /** Writes each stream's high watermark to `target`, at its id. */
  *watermarks(target: Float64Array): Sliced<Float64Array> {
    for (const { numbers } of this.#pages) {
      for (let at = 0; at < numbers.length; at += STREAM_NUMBERS) {
        target[(numbers[at + ID_COLUMN] as number) >>> 0] = numbers[at + STREAM.nextOffset] as number;
      }
      yield PAGE_STREAMS / 16;
    }
    return target;
  }

  /** As `StreamTable.reserve`. */
  reserve(count: number): void {
    this.#slots.reserve(count);
  }

  add(streamId: number, name: string, config: StreamConfig): StreamRow {
    const slot = this.#takeSlot(streamId, config);
    this.#pageOf(slot).names[slot & PAGE_MASK] = name;
    this.#slots.add(streamId, slot);
    return this.#rowAt(slot);
  }

  /** As `add`, with the `length` bytes of an ASCII name. It builds neither a row nor a string. */
  addEncoded(streamId: number, bytes: Uint8Array, from: number, length: number, config: StreamConfig): void {
    const slot = this.#takeSlot(streamId, config);
    const page = this.#pageOf(slot);
    const at = page.textBytes;
    page.numbers[this.latest.at + NAME_COLUMN] = at;
    page.textBytes += 1 + length;
    if (page.textBytes > page.text.length) {
      const larger = Buffer.alloc(Math.max(TEXT_BYTES_MIN, 2 * page.text.length));
      larger.set(page.text);
      page.text = larger;
    }
    const { text } = page;
    text[at] = length;
    for (let index = 0; index < length; index += 1) text[at + 1 + index] = bytes[from + index] as number;
    this.#slots.add(streamId, slot, hashOfBytes(bytes, from, from + length));
  }

  #takeSlot(streamId: number, config: StreamConfig): number {
    const slot = this.#freeSlots.pop() ?? this.size;
    if (slot >>> PAGE_BITS === this.#pages.length) this.#pages.push(newPage(this.#lists));
    const { latest } = this;
    latest.numbers = this.#pageOf(slot).numbers;
    latest.at = (slot & PAGE_MASK) * STREAM_NUMBERS;
    latest.numbers[latest.at + ID_COLUMN] = streamId;
    this.#countConfig(slot, config, 1);
    return slot;
  }

  setConfig(stream: StreamRow, config: StreamConfig): void {
    const slot = this.#slotOf(stream);
    this.#countConfig(slot, stream.config, -1);
    this.#countConfig(slot, config, 1);
  }

  /** Its run list must be empty. */
  delete(stream: StreamRow): void {
    const slot = this.#slotOf(stream);
    const [page, index] = [this.#pageOf(slot), slot & PAGE_MASK];
    this.#slots.delete(stream);
    this.#countConfig(slot, stream.config, -1);
    page.numbers.fill(0, index * STREAM_NUMBERS, (index + 1) * STREAM_NUMBERS);
    page.names[index] = page.extras[index] = undefined;
    this.#freeSlots.push(slot);
  }

  /** Gives the slot its config, or takes that away. */
  #countConfig(slot: number, config: StreamConfig, sign: 1 | -1): void {
    const page = this.#pageOf(slot);
    page.configs[slot & PAGE_MASK] = sign > 0 ? config : undefined;
    let uses = this.#uses.get(config);
    if (uses === undefined) this.#uses.set(config, (uses = { streams: 0, isConfigured: isConfigured(config) }));
    uses.streams += sign;
    if (uses.streams === 0) this.#uses.delete(config);
    if (!uses.isConfigured) return;
    page.configured += sign;
    this.configuredCount += sign;
  }

  #slotOf({ streamId }: StreamRow): number {
    return required(this.#slots.get(streamId), 'only a stream that is there is changed');
  }

  #pageOf(slot: number): StreamPage {
    return this.#pages[slot >>> PAGE_BITS] as StreamPage;
  }

  #rowAt(slot: number): StreamRow {
    return new StreamRow(this.#pageOf(slot), slot & PAGE_MASK);
  }
}

function newPage(lists: NumberPool): StreamPage {
  const numbers = new Float64Array(PAGE_STREAMS * STREAM_NUMBERS);
  const configs = new Array<undefined>(PAGE_STREAMS).fill(undefined);
  return {
    numbers,
    names: [undefined],
    text: NO_TEXT,
    textBytes: 0,
    configs,
    configured: 0,
    extras: [undefined],
    lists,
  };
}

/** Returns the work done. */
function visitPage(page: StreamPage, wanted: ReadonlySet<unknown>, action: (stream: StreamRow) => unknown): number {
  let work = 4;
  for (let index = 0; index < PAGE_STREAMS; index += 1) {
    if (!wanted.has(page.configs[index])) continue;
    action(new StreamRow(page, index));
    work += 1;
  }
  return work;
}
