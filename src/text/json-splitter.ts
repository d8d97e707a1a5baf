/**
 * Turns JSON that arrives in chunks into JSON lines: the values of a sequence, the elements of an array, or those of
 * the array at a path. `JsonTokenizer` checks the grammar, `JsonPathSearch` decides which values are records, and the
 * splitter copies those values, which it calls elements, to its output.
 *
 * It keeps one element at most, and changes nothing but the white space outside strings. The kernel takes the values
 * that lie within a chunk, and leaves all errors to this code.
 */
import { isUtf8 } from 'node:buffer';
import { type TextMemory, textMemory } from '../codec/text-memory.ts';
import type { ErrorCode } from '../errors/codes.ts';
import { type ErrorDetails, MillraceError } from '../errors/millrace-error.ts';
import { JSON_DEPTH_MAX, KIB } from '../limits/limits.ts';
import { type OptionNames, PARAMETER_NAMES } from './input-forms.ts';
import { JsonPathSearch } from './json-path-search.ts';
import { BACKSLASH, QUOTE } from './json-scanner.ts';
import { JsonTokenizer } from './json-tokenizer.ts';

const NEWLINE = 0x0a;
const SPACE = 0x20;
/** The kernel takes values of 63 levels, which must not pass the limit unseen. */
const KERNEL_DEPTH_MAX: number = JSON_DEPTH_MAX - 64;
/** The size of the kernel's input. */
const SLICE_BYTES: number = 256 * KIB;

export class JsonSplitter {
  readonly #tokenizer: JsonTokenizer;
  readonly #search: JsonPathSearch;
  readonly #maxBytes: number;
  readonly #names: OptionNames;
  /** The position of the next byte in the input, from 0. */
  #position = 0;
  /** The depth and the position at which the open element began. The depth is -1 if none is open. */
  #elementDepth = -1;
  #elementStart = 0;
  /** Whole lines up to `#linesEnd`, and then, up to `#length`, the open element or a name that the search needs. */
  #output: Buffer = Buffer.alloc(0);
  #linesEnd = 0;
  #length = 0;
  #isCopying = false;
  /** Where the elements of those lines began, how many elements came before them, and how many there were in all. */
  #starts = new Float64Array(0);
  #countBefore = 0;
  #count = 0;

  /** `maxBytes` limits an element without its white space. */
  constructor(path: string | undefined, maxBytes: number, names: OptionNames = PARAMETER_NAMES) {
    const fault = (problem: string): MillraceError => this.#fault(problem);
    this.#tokenizer = new JsonTokenizer(fault);
    this.#search = new JsonPathSearch(path, names, fault);
    this.#maxBytes = maxBytes;
    this.#names = names;
  }

  get heldBytes(): number {
    return this.#length - this.#linesEnd;
  }

  /** Whether the elements so far were values of a sequence, and in no array. */
  get isSequence(): boolean {
    return this.#search.isSequence;
  }

  /** Whether no object or array is open. */
  get isBetweenValues(): boolean {
    return this.#tokenizer.depth === 0;
  }

  /** Names an element of the lines that were given last. `number` counts from 1. */
  placeOf(number: number): { readonly name: string; readonly byte: number } {
    const byte = (this.#starts[number - 1 - this.#countBefore] as number) + 1;
    return { name: `element ${number} at byte ${byte}`, byte };
  }

  /** Lines, each with its LF, which are valid until the next are asked for. Throws behind those in front of a fault. */
  *push(chunk: Buffer): Generator<Buffer, void> {
    for (let at = 0; at < chunk.length; at += SLICE_BYTES) {
      const slice = chunk.subarray(at, at + SLICE_BYTES);
      this.#makeRoom(slice.length);
      try {
        this.#read(slice);
      } catch (error) {
        yield this.#output.subarray(0, this.#linesEnd);
        throw error;
      }
      yield this.#output.subarray(0, this.#linesEnd);
    }
  }

  *end(): Generator<Buffer, void> {
    const { isInScalar, depth, hasSeparators } = this.#tokenizer;
    // In an array, or in a sequence of RFC 7464, a number may have lost its last digits.
    if (isInScalar && depth === 0 && !hasSeparators) yield* this.push(Buffer.of(SPACE));
    this.#tokenizer.end();
  }

  /** Drops the lines that were given. */
  #makeRoom(bytes: number): void {
    const held = this.heldBytes;
    // Each element gains an LF.
    const needed = held + 2 * bytes + 1;
    const output = needed > this.#output.length ? Buffer.allocUnsafeSlow(needed + held) : this.#output;
    if (output !== this.#output || this.#linesEnd > 0) this.#output.copy(output, 0, this.#linesEnd, this.#length);
    this.#output = output;
    this.#linesEnd = 0;
    this.#length = held;
    this.#countBefore = this.#count;
    if (this.#starts.length <= bytes) this.#starts = new Float64Array(bytes + 1);
  }

  #read(slice: Buffer): void {
    const memory = textMemory();
    if (memory !== undefined) {
      memory.inputVersion += 1;
      memory.input.set(slice);
    }
    const tokenizer = this.#tokenizer;
    const origin = this.#position;
    const { length } = slice;
    for (let at = 0; at < length; at += 1) {
      if (tokenizer.isInString) at = this.#afterPlain(slice, at);
      else if (memory !== undefined && tokenizer.expectsItem) at = this.#afterKernel(memory, at, slice, origin);
      this.#position = origin + at;
      if (at < length) this.#take(slice[at] as number);
    }
    this.#position = origin + length;
    if (this.heldBytes > this.#maxBytes) throw this.#tooLarge();
  }

  /** Lets the kernel take the whole, valid items from `from` on, and returns where it stopped. */
  #afterKernel(memory: TextMemory, from: number, slice: Buffer, origin: number): number {
    const { depth } = this.#tokenizer;
    if ((slice[from] as number) <= SPACE || depth > KERNEL_DEPTH_MAX) return from;
    if (this.#search.hasRecordsAt(depth)) return this.#split(memory, from, slice, origin);
    return this.#search.isLookingAt(depth) ? from : this.#skim(memory, from, slice);
  }

  /** Lets the kernel take items inside an element, or beside the path. */
  #skim({ kernel, output }: TextMemory, from: number, slice: Buffer): number {
    const at = kernel.skim(from, slice.length, Number(this.#tokenizer.expectsName));
    if (at === from) return from;
    if (this.#isCopying) this.#length += output.copy(this.#output, this.#length, 0, kernel.staged_bytes());
    this.#tokenizer.skipItems();
    return at;
  }

  /** Lets the kernel turn whole elements into lines. `origin` is the position of the slice in the input. */
  #split({ kernel, output, offsets }: TextMemory, from: number, slice: Buffer, origin: number): number {
    const isArray = Number(this.#tokenizer.depth > 0);
    for (let at = from; ;) {
      at = kernel.split(at, slice.length, isArray, this.#maxBytes, origin);
      const count = kernel.staged_records();
      if (count === 0) return at;
      this.#starts.set(offsets.subarray(0, count), this.#count - this.#countBefore);
      this.#linesEnd = this.#length += output.copy(this.#output, this.#length, 0, kernel.staged_bytes());
      this.#count += count;
      this.#tokenizer.skipItems();
      if (count < offsets.length) return at;
    }
  }

  /** Takes the bytes of a string that stand for themselves. */
  #afterPlain(slice: Buffer, start: number): number {
    const output = this.#output;
    let at = start;
    let length = this.#length;
    for (const end = slice.length; at < end; at += 1) {
      const byte = slice[at] as number;
      if (byte === QUOTE || byte === BACKSLASH || byte < SPACE) break;
      output[length++] = byte;
    }
    if (this.#isCopying) this.#length = length;
    return at;
  }

  #take(byte: number): void {
    const tokenizer = this.#tokenizer;
    if (tokenizer.isInScalar && tokenizer.endScalarBefore(byte)) this.#endValue();
    const { depth } = tokenizer;
    const role = tokenizer.take(byte, this.#position);
    if (role === 'ignored') return;
    if (role === 'valueStart') this.#beginValue(byte, depth);
    else if (role === 'nameStart') this.#isCopying ||= this.#search.isLookingAt(depth);
    if (this.#isCopying) this.#output[this.#length++] = byte;
    if (role === 'valueEnd') this.#endValue();
    else if (role === 'nameEnd' && this.#search.isLookingAt(depth)) this.#passName();
  }

  #beginValue(byte: number, depth: number): void {
    if (this.#elementDepth < 0) {
      // Once a sequence has had a value or a separator, its arrays are values too.
      const mayBeList = !this.#tokenizer.hasSeparators && (this.#count === 0 || !this.isSequence);
      if (this.#search.beginValue(byte, depth, mayBeList)) {
        this.#elementDepth = depth;
        this.#elementStart = this.#position;
        this.#isCopying = true;
      }
    }
    if (this.#tokenizer.depth > JSON_DEPTH_MAX)
      throw this.#fault(`JSON must not be nested more than ${JSON_DEPTH_MAX} levels deep`);
  }

  #endValue(): void {
    const { depth } = this.#tokenizer;
    if (this.#elementDepth < 0) this.#search.endValue(depth);
    else if (depth === this.#elementDepth) this.#endElement();
  }

  /** Moves the name that has just ended from the output to the search. */
  #passName(): void {
    if (this.heldBytes > this.#maxBytes) throw this.#tooLarge();
    const name = this.#output.toString('utf8', this.#linesEnd + 1, this.#length - 1);
    this.#search.memberName = name.includes('\\') ? (JSON.parse(`"${name}"`) as string) : name;
    this.#length = this.#linesEnd;
    this.#isCopying = false;
  }

  #endElement(): void {
    if (this.heldBytes > this.#maxBytes) throw this.#tooLarge();
    if (!isUtf8(this.#output.subarray(this.#linesEnd, this.#length))) throw this.#fault('invalid UTF-8');
    this.#output[this.#length++] = NEWLINE;
    this.#starts[this.#count++ - this.#countBefore] = this.#elementStart;
    this.#linesEnd = this.#length;
    this.#elementDepth = -1;
    this.#isCopying = false;
  }

  /** The size comes first, because a shorter chunk would have shown it first. */
  #fault(problem: string): MillraceError {
    return this.heldBytes > this.#maxBytes ? this.#tooLarge() : this.#error('ERR_MILLRACE_INVALID_ARGUMENT', problem);
  }

  #tooLarge(): MillraceError {
    const maxBytes = this.#maxBytes;
    if (this.#elementDepth < 0) {
      return new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', `a name in JSON must have at most ${maxBytes} bytes`);
    }
    const advice =
      this.#elementDepth === 0 ? `: if it holds the records in an array, name that with ${this.#names.path}` : '';
    return this.#error('ERR_MILLRACE_RECORD_TOO_LARGE', `it exceeds ${maxBytes} bytes${advice}`, { maxBytes });
  }

  /** Outside an element, it names the next one, at which the input can be resumed. */
  #error(code: ErrorCode, problem: string, details: ErrorDetails = {}): MillraceError {
    const isInside = this.#elementDepth >= 0;
    const line = this.#count + 1;
    const byte = (isInside ? this.#elementStart : this.#position) + 1;
    const place = isInside ? `element ${line} at byte ${byte}` : `byte ${byte}, before element ${line}`;
    return new MillraceError(code, `${place}: ${problem}`, { details: { ...details, line, byte } });
  }
}
