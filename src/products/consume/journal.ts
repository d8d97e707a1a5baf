/**
 * Writes a consumer's changes, in order, as atomic batches. Each batch ends with the summary, so whichever of them a
 * crash keeps, the state is consistent. Each expects the end of the state stream, which fences out other instances.
 */
import { assert } from '../../base/assert.ts';
import { flat, textBytes } from '../../base/write-text.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { RecordInput, Stream } from '../../index.ts';
import { committedEndOf, ORIGIN_HEADER } from '../../internal.ts';
import { KIB, MIB } from '../../limits/limits.ts';
import type { Consumer } from './consumer.ts';
import { type DeadLetter, withDeadLetters } from './dead-letters.ts';
import { bytesOf, type Entry, ERROR_KEY, KIND, type QueueState, type Summary } from './format.ts';

/** More than a record of the state takes with its framing, and than one number in it. */
const RECORD_BYTES = 256;
const NUMBER_BYTES = 48;
/** With nothing waiting, so many records of the state are trimmed at once. Key compaction removes all others. */
const TRIM_RECORDS = 4_096;

/** Offsets in the two streams. */
export interface Ends {
  readonly state: number;
  readonly copies: number;
}

class Step {
  readonly state: RecordInput[] = [];
  readonly copies: RecordInput[] = [];
  readonly letters: DeadLetter[] = [];
  readonly queues = new Map<string, QueueState>();
  readonly start: Ends;
  bytes = 0;
  offset = -1;
  /** The highest place among its entries. */
  lastPlace = -1;

  constructor(start: Ends) {
    this.start = start;
  }

  get end(): Ends {
    return { state: this.start.state + this.state.length, copies: this.start.copies + this.copies.length };
  }
}

export class Journal {
  readonly summary: Summary;
  /** False until the state agrees with the source's offset, which somebody may have moved. */
  storesOffset = false;
  /** Half of what a batch can hold for certain. */
  readonly stepBytes: number;
  readonly #consumer: Consumer;
  readonly #sealed: Step[] = [];
  #step: Step;
  #writing: Promise<void> = Promise.resolve();
  #lastSummary = '';
  /** Whether a change of `phase` or `caution` alone is not worth a write. */
  #isDormant = false;
  #trimmedTo = 0;

  constructor(consumer: Consumer, summary: Summary, ends: Ends) {
    this.#consumer = consumer;
    this.summary = summary;
    this.#step = new Step(ends);
    this.stepBytes = Math.min(4 * MIB, Math.max(28 * KIB, Math.floor(consumer.source.maxRecordBytes / 2)));
  }

  /** The offset of the next entry. Only another instance makes the state stream longer than this. */
  get end(): number {
    return this.#step.end.state;
  }

  /** Whether a whole batch waits to be written. */
  get isBehind(): boolean {
    return this.#sealed.length > 0;
  }

  /** Writes nothing until the progress changes, or until `wake`. */
  sleep(): void {
    this.#isDormant = true;
    this.#lastSummary = this.#summaryText;
  }

  get isDormant(): boolean {
    return this.#isDormant;
  }

  wake(): void {
    this.#isDormant = false;
  }

  /** The next flush stores the summary and the offset, even if they are unchanged. */
  touch(): void {
    this.#lastSummary = '';
  }

  get #summaryText(): string {
    return JSON.stringify(this.#isDormant ? { ...this.summary, phase: undefined, caution: undefined } : this.summary);
  }

  /** What the summary has left with it, once its other fields have grown by `growth` bytes. */
  spareBytes(finished: Summary['finished'], growth: number = RECORD_BYTES): number {
    const most = Math.min(this.stepBytes / 4, this.#consumer.source.maxRecordBytes) - growth;
    return finished === undefined ? Infinity : most - textBytes(JSON.stringify({ ...this.summary, finished }));
  }

  /** What a copy and its entry add to a batch. `isKnown`: the batch has their queue already. */
  waitingBytes(copyBytes: number, queue: QueueState, isKnown: boolean): number {
    const pieces = Math.ceil(copyBytes / this.#pieceBytes);
    return copyBytes + RECORD_BYTES + 2 * NUMBER_BYTES * pieces + queueBytes(queue, isKnown);
  }

  get #pieceBytes(): number {
    return Math.min(this.stepBytes, this.#consumer.source.maxRecordBytes - NUMBER_BYTES);
  }

  /** The next changes of so many bytes, up to `stepBytes`, are stored together. */
  makeRoom(bytes: number): void {
    if (this.#step.bytes > 0 && this.#step.bytes + bytes > this.stepBytes) this.#seal();
  }

  /** Begins a change. All that follows until the next call, or until `addCopy`, is stored together. */
  begin(letters: readonly DeadLetter[] = []): void {
    this.#reserve(letters.reduce((sum, letter) => sum + bytesOf(letter) + 8 * letter.headers.length + RECORD_BYTES, 0));
    this.#step.letters.push(...letters);
    if (letters.length > 0) this.summary.deadLetters += 1;
  }

  /** The queue is stored as it is at the end of the batch. */
  setQueue(id: string, queue: QueueState): void {
    const { queues } = this.#step;
    this.#step.bytes += queueBytes(queue, queues.has(id));
    queues.set(id, queue);
  }

  addEntry(entry: Entry): void {
    this.#step.bytes += RECORD_BYTES + NUMBER_BYTES * entry.pieces.length;
    this.#step.state.push({ key: `${KIND.entry}${this.end}`, value: JSON.stringify(entry) });
    this.#step.lastPlace = Math.max(this.#step.lastPlace, entry.place);
    this.summary.waiting += 1;
  }

  removeEntry(offset: number, { pieces }: Entry): void {
    this.#step.bytes += NUMBER_BYTES * (1 + pieces.length);
    this.#step.state.push({ key: `${KIND.entry}${offset}`, value: null });
    for (const piece of pieces) this.#step.copies.push({ key: String(piece), value: null });
    this.summary.waiting -= 1;
  }

  /** Returns the offsets of the pieces. The copy of a large record exceeds the limit of one record. */
  addCopy(bytes: Buffer, streamId: number): number[] {
    const most = this.#pieceBytes;
    return Array.from({ length: Math.ceil(bytes.length / most) }, (_, index) =>
      this.#addPiece(bytes.subarray(index * most, (index + 1) * most), streamId),
    );
  }

  /** An error may quote its record, so its text is kept and erased as a copy is. Returns its offset. */
  addErrorText(text: string, streamId: number): number {
    return this.#addPiece(Buffer.from(flat(text)), streamId, ERROR_KEY);
  }

  #addPiece(value: Buffer, streamId: number, key?: string): number {
    this.#reserve(value.length + NUMBER_BYTES);
    const offset = this.#step.end.copies;
    this.#step.copies.push({ key: key ?? String(offset), value, headers: [[ORIGIN_HEADER, String(streamId)]] });
    return offset;
  }

  /** Resolves when the changes so far are durable. After one failure, nothing more is written. */
  flush(): Promise<void> {
    if (this.#step.bytes > 0 || this.#summaryText !== this.#lastSummary) this.#seal();
    return this.#writing;
  }

  /** As `flush`, and then trims the streams if nothing waits. No copy may lack its entry. */
  async flushAndTrim(): Promise<void> {
    const flushed = this.flush();
    const [{ waiting, lastError }, { end }, { state, copies }] = [{ ...this.summary }, this.#step, this.#consumer];
    await flushed;
    if (this.#isDormant || waiting > 0 || end.state - this.#trimmedTo < TRIM_RECORDS) return;
    this.#trimmedTo = end.state;
    const firstCopy = lastError?.text ?? end.copies;
    await this.#consumer.patiently(() => Promise.all([state.trim(end.state - 1), copies.trim(firstCopy)]));
  }

  #reserve(bytes: number): void {
    this.makeRoom(bytes);
    this.#step.bytes += bytes;
  }

  #seal(): void {
    const [step, { summary }] = [this.#step, this];
    assert(step.lastPlace <= summary.offset, 'an entry is stored with the offset that passes it');
    for (const [id, { trees, attempts, due, isRunning, crashes }] of step.queues) {
      const value = trees.length === 0 ? null : JSON.stringify({ trees, attempts, due, isRunning, crashes });
      step.state.push({ key: KIND.queue + id, value });
    }
    this.wake();
    this.#lastSummary = this.#summaryText;
    // The spans of an earlier run may exceed a lower `maxRecordBytes`. Without them, a crash only repeats records.
    const without = this.spareBytes(summary.finished, NUMBER_BYTES) >= 0 ? {} : { spans: '', records: 0 };
    const finished = summary.finished && { ...summary.finished, ...without, at: this.end };
    const epoch = this.storesOffset ? this.#consumer.epoch : summary.epoch;
    step.state.push({ key: KIND.summary, value: JSON.stringify({ ...summary, finished, epoch }) });
    if (this.storesOffset) step.offset = summary.offset;
    this.#step = new Step(step.end);
    // Without a delay if it can, because a store that is closing takes the batch only now.
    this.#writing = this.#sealed.push(step) === 1 ? this.#write(step) : this.#writing.then(() => this.#write(step));
    this.#writing.catch(this.#consumer.fail);
  }

  async #write(step: Step): Promise<void> {
    const consumer = this.#consumer;
    const write = async (...dead: Stream[]): Promise<void> => {
      // A record of the largest size leaves no room for the rest. A crash in between repeats its dead letter.
      if (step.bytes > 1.5 * this.stepBytes && dead[0] !== undefined) {
        await dead[0].appendMany(step.letters);
        step.letters.length = 0;
      }
      consumer.check();
      await consumer.source.inTurn([consumer.state, consumer.copies, ...dead], () => this.#commit(step, dead));
    };
    // The store takes a batch in an outage too, but then cannot close until that ends.
    if (consumer.hasMetOutage && !consumer.source.closing.aborted)
      await consumer.patiently(() => committedEndOf(consumer.state), consumer.ended);
    consumer.hasMetOutage = false;
    await consumer.patiently(() => (step.letters.length > 0 ? withDeadLetters(consumer, write) : write()));
    this.#sealed.shift();
    consumer.progressed.notify();
  }

  async #commit(step: Step, [dead]: readonly Stream[]): Promise<void> {
    const { source, settings, state, copies } = this.#consumer;
    this.#consumer.check();
    const batch = source.store.batch().append(state, step.state, { expectedOffset: step.start.state });
    if (step.copies.length > 0) batch.append(copies, step.copies, { expectedOffset: step.start.copies });
    if (dead !== undefined) batch.append(dead, step.letters);
    if (step.offset >= 0) batch.storeGuardedOffset(source.stream, settings.reference, step.offset);
    await batch.commit({ signal: this.#consumer.ended }).catch((error: unknown) => {
      throw isMillraceError(error, 'ERR_MILLRACE_OFFSET_CONFLICT') ? this.#consumer.takenOver() : error;
    });
  }
}

function queueBytes({ trees }: QueueState, isKnown: boolean): number {
  return isKnown ? 2 * NUMBER_BYTES : RECORD_BYTES + NUMBER_BYTES * trees.length;
}
