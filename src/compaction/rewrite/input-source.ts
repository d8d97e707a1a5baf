/**
 * Reads one input object from front to back in *windows*, which are ranges of bytes that each hold whole runs and are
 * read with one request. If there is memory for it, the next window is requested before the current one is used up.
 * Runs that are larger than a window do not come through here: `ParentReader` reads them directly.
 */
import { assert, required } from '../../base/assert.ts';
import { alignUp, PAGE_BYTES } from '../../base/bytes.ts';
import { PageArena } from '../../base/page-arena.ts';
import { isInPages } from '../../base/page-memory.ts';
import { releaseMemory } from '../../base/release-memory.ts';
import { partition } from '../../segment/footer.ts';
import type { SegmentSource } from '../../segment/source.ts';
import type { ByteRange, InputPlan, WindowsPlan } from './input-windows.ts';

/** Counts the bytes that a job's input buffers hold, and the job's reads. */
export class BufferAccount {
  held = 0;
  peak = 0;
  readBytes = 0;
  reads = 0;

  add(bytes: number): void {
    this.held += bytes;
    this.peak = Math.max(this.peak, this.held);
    assert(this.held >= 0, 'no more is released than was held');
  }
}

/**
 * A window's buffer needs three pages beyond the whole pages of its length. Reads cover whole pages, which can add one
 * at each end, and the third is for the remainder of the length.
 */
const PIECE_PAGES_BYTES: number = 3 * PAGE_BYTES;

/**
 * The memory for the windows of all inputs of a job. It hands out buffers, called *pieces*, and limits how many windows
 * may be *read ahead*, which means requested while their input's current window is still in use. All inputs with
 * several windows take pieces of the same size. Pieces of mixed sizes would fragment this memory, and windows would
 * then have to be allocated outside of it.
 */
export class WindowMemory extends PageArena {
  readonly #pieceBytes: number;
  #free: number;

  constructor({ inputs, aheadBytes }: WindowsPlan) {
    const piece = inputs.reduce((most, input) => (input.windows.length > 1 ? Math.max(most, widest(input)) : most), 0);
    const bytes = inputs.reduce((sum, input) => sum + pieceFor(input, piece), 0);
    // Windows that are read ahead need pieces too, each with its extra pages.
    super(bytes + aheadBytes + PIECE_PAGES_BYTES * inputs.length);
    this.#pieceBytes = piece;
    this.#free = aheadBytes;
  }

  /** Returns a piece that is large enough for any window of the input. */
  takeFor(input: InputPlan): Uint8Array {
    return this.take(pieceFor(input, this.#pieceBytes));
  }

  /**
   * If this memory had no room for a piece, the piece was allocated separately. It is then freed at once instead of
   * waiting for garbage collection, which is safe because no read uses it any more.
   */
  override giveBack(piece: Uint8Array): void {
    if (!isInPages(piece)) releaseMemory(piece);
    super.giveBack(piece);
  }

  /**
   * Reserves memory to read one more window ahead, and returns whether there was enough. `arrived` ends the
   * reservation.
   */
  goAhead(): boolean {
    if (this.#pieceBytes > this.#free) return false;
    this.#free -= this.#pieceBytes;
    return true;
  }

  arrived(): void {
    this.#free += this.#pieceBytes;
  }
}

function widest({ windows }: InputPlan): number {
  return windows.reduce((most, { length }) => Math.max(most, length), 0);
}

/**
 * Returns the size of an input's pieces. An input with a single window takes just what that window needs, and the
 * others take the `shared` size.
 */
function pieceFor(input: InputPlan, shared: number): number {
  const bytes = input.windows.length > 1 ? shared : widest(input);
  return bytes - (bytes % PAGE_BYTES) + PIECE_PAGES_BYTES;
}

export type ReadBytes = (position: number, length: number, into?: Uint8Array) => Promise<Uint8Array>;

interface Window {
  readonly index: number;
  readonly position: number;
  readonly bytes: Uint8Array;
  /**
   * The piece that was taken for this window. `bytes` lies in it, unless the object store has returned a buffer of its
   * own.
   */
  readonly memory: Uint8Array;
}

interface ComingWindow {
  readonly index: number;
  readonly length: number;
  readonly bytes: Promise<Uint8Array>;
  readonly memory: Uint8Array;
  /** Whether the window counts against the limit on reading ahead, which all inputs share. */
  readonly ahead: boolean;
}

export interface InputSourceOptions {
  readonly size: number;
  readonly read: ReadBytes;
  readonly plan: InputPlan;
  readonly memory: WindowMemory;
  readonly account: BufferAccount;
}

export class InputSource implements SegmentSource {
  readonly size: number;
  readonly #options: InputSourceOptions;
  #window: Window | undefined;
  #coming: ComingWindow | undefined;

  constructor(options: InputSourceOptions) {
    this.#options = options;
    this.size = options.size;
  }

  /** Requests the first window, so that all inputs can start reading at the same time. */
  begin(): void {
    const [first] = this.#options.plan.windows;
    if (first !== undefined && this.#window === undefined) this.#send(0, first, false);
  }

  /** Whether a run of this length lies in a window. */
  isWindowed(runBytes: number): boolean {
    return runBytes <= this.#options.plan.windowBytes;
  }

  async read(position: number, length: number): Promise<Uint8Array> {
    const index = this.#indexOf(position, length);
    const window = this.#window?.index === index ? this.#window : await this.#turnTo(index);
    this.#lookAhead(window, position + length);
    const at = position - window.position;
    return window.bytes.subarray(at, at + length);
  }

  /** Returns the bytes without waiting if they are in the current window, or else `undefined`. */
  atHand(position: number, length: number): Uint8Array | undefined {
    const window = this.#window;
    const at = position - (window?.position ?? Infinity);
    if (window === undefined || at < 0 || at + length > window.bytes.length) return undefined;
    this.#lookAhead(window, position + length);
    return window.bytes.subarray(at, at + length);
  }

  /**
   * Notes that the bytes before `end` will not be needed again. If that finishes the current window and another
   * follows, its memory is released and the next window is requested. That read then proceeds while the job works on
   * its other inputs.
   */
  done(end: number): void {
    const window = this.#window;
    if (window === undefined || end < window.position + window.bytes.length) return;
    const next = this.#options.plan.windows[window.index + 1];
    if (next === undefined) return;
    this.#setWindow(undefined);
    if (this.#coming === undefined) this.#send(window.index + 1, next, false);
    else this.#takeOver(this.#coming);
  }

  /** Gives back the buffers. */
  close(): void {
    this.#setWindow(undefined);
    this.#dropComing();
  }

  #indexOf(position: number, length: number): number {
    const { windows } = this.#options.plan;
    const low = partition(0, windows.length, (index) => (windows[index] as ByteRange).position <= position) - 1;
    const found = windows[low];
    assert(
      found !== undefined && position >= found.position && position + length <= found.position + found.length,
      'runs lie in windows',
    );
    return low;
  }

  async #turnTo(index: number): Promise<Window> {
    const { position, length } = required(this.#options.plan.windows[index], 'a window of the plan');
    // The current window is no longer needed, so its memory is released for the next one.
    this.#setWindow(undefined);
    if (this.#coming?.index !== index) {
      this.#dropComing();
      this.#send(index, { position, length }, false);
    }
    const coming = required(this.#coming, 'it was sent for');
    const bytes = await coming.bytes;
    this.#forget(coming);
    const window = { index, position, bytes, memory: coming.memory };
    this.#setWindow(window);
    return window;
  }

  /** Requests the next window once half of the current one is used, if there is memory for reading ahead. */
  #lookAhead(window: Window, end: number): void {
    const { plan, memory } = this.#options;
    const next = plan.windows[window.index + 1];
    if (next === undefined || this.#coming !== undefined) return;
    const rest = window.position + window.bytes.length - end;
    if (rest > window.bytes.length / 2 || !memory.goAhead()) return;
    this.#send(window.index + 1, next, true);
  }

  /**
   * Requests a window. It reads whole pages into page-aligned memory, so that an object store in a directory can use
   * direct I/O.
   */
  #send(index: number, { position, length }: ByteRange, ahead: boolean): void {
    const { read, account, size, plan } = this.#options;
    const from = position - (position % PAGE_BYTES);
    const to = Math.min(size, alignUp(position + length, PAGE_BYTES));
    const memory = this.#options.memory.takeFor(plan);
    const bytes = read(from, to - from, memory.subarray(0, to - from)).then((pages) =>
      pages.subarray(position - from, position - from + length),
    );
    // If the job fails first, nobody awaits this read. Its rejection must not end the process as an unhandled one.
    bytes.catch(() => undefined);
    account.add(length);
    this.#coming = { index, length, bytes, memory, ahead };
  }

  /**
   * The window that was read ahead now takes the place of the input's current window, so another input may read ahead
   * instead.
   */
  #takeOver(coming: ComingWindow): void {
    if (!coming.ahead) return;
    this.#options.memory.arrived();
    this.#coming = { ...coming, ahead: false };
  }

  #setWindow(window: Window | undefined): void {
    const last = this.#window;
    this.#options.account.add((window?.bytes.length ?? 0) - (last?.bytes.length ?? 0));
    if (last !== undefined) this.#options.memory.giveBack(last.memory);
    this.#window = window;
  }

  #dropComing(): void {
    const coming = this.#coming;
    if (coming === undefined) return;
    this.#forget(coming);
    const giveBack = (): void => this.#options.memory.giveBack(coming.memory);
    // The memory is released only once the read has settled, because the object store may write to it until then.
    void coming.bytes.then(giveBack, giveBack);
  }

  #forget({ ahead, length }: ComingWindow): void {
    this.#options.account.add(-length);
    if (ahead) this.#options.memory.arrived();
    this.#coming = undefined;
  }
}
