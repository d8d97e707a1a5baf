/**
 * Turns JSON that arrives in chunks into JSON lines: the values of a sequence, the elements of an array, or those of
 * the array at a path. Without a path, the beginning decides: an input that begins with an array holds only arrays of
 * records, as concatenated files do, and any other is a sequence, whose arrays stay whole.
 *
 * It keeps one element at most, and changes nothing but the white space outside strings. The kernel takes the values
 * that lie within a chunk, and leaves all errors to this code.
 */
import { isUtf8 } from 'node:buffer';
import { type TextMemory, textMemory } from '../codec/text-memory.ts';
import type { ErrorCode } from '../errors/codes.ts';
import { type ErrorDetails, MillraceError } from '../errors/millrace-error.ts';
import { quote } from '../errors/quote.ts';
import { JSON_DEPTH_MAX, KIB } from '../limits/limits.ts';
import { type OptionNames, PARAMETER_NAMES, RECORD_SEPARATOR } from './input-forms.ts';
import { BACKSLASH, OPEN_BRACE, OPEN_BRACKET, QUOTE, TO_CLOSING } from './json-scanner.ts';

const [TAB, NEWLINE, CARRIAGE_RETURN, SPACE, COMMA, COLON] = [0x09, 0x0a, 0x0d, 0x20, 0x2c, 0x3a];
const CLOSE_BRACKET: number = OPEN_BRACKET + TO_CLOSING;
/** What comes next. The first six allow white space. */
const [VALUE, FIRST_VALUE, NAME, FIRST_NAME, AFTER_NAME, AFTER_VALUE] = [0, 1, 2, 3, 4, 5];
const [STRING, ESCAPE, HEX, SCALAR, MARK] = [6, 7, 8, 9, 10];
const BYTE_ORDER_MARK: Buffer = Buffer.from('\ufeff');
const SCALAR_BYTES: ReadonlySet<number> = new Set(Buffer.from('0123456789+-.Eaeflnrstu'));
const HEX_DIGITS: ReadonlySet<number> = new Set(Buffer.from('0123456789abcdefABCDEF'));
const SHORT_ESCAPES: ReadonlySet<number> = new Set(Buffer.from('"\\/bfnrt'));
const WHOLE_SCALAR = /^(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)$/;
const SCALAR_LENGTH_MAX = 10;
/** The kernel takes values of 63 levels, which must not pass the limit unseen. */
const KERNEL_DEPTH_MAX: number = JSON_DEPTH_MAX - 64;
/** The size of the kernel's input. */
const SLICE_BYTES: number = 256 * KIB;

/** An open object or array on the way to the records. */
interface Step {
  /** The path from there on. */
  readonly rest: string;
  /** Of an array's next element. */
  index: number;
}

export class JsonSplitter {
  readonly #path: string | undefined;
  readonly #maxBytes: number;
  readonly #names: OptionNames;
  #state = VALUE;
  /** The closing byte of each object and array that is open. */
  readonly #closers: number[] = [];
  readonly #steps: Step[] = [];
  /** The depth inside the array of records, and the depth at which the open element began; -1 outside them. */
  #listDepth = -1;
  #elementDepth = -1;
  #hasFoundList = false;
  #hasSeparators = false;
  #isName = false;
  #name = '';
  /** Of a number or a literal so far, with at most two digits in a row, which is enough to check it. */
  #scalar = '';
  #digits = 0;
  #scalarStart = 0;
  /** Bytes that are missing of an escape or a byte order mark. */
  #missing = 0;
  /** Whole lines up to `#linesEnd`, and then the open element or a name on the path. */
  #output: Buffer = Buffer.alloc(0);
  #linesEnd = 0;
  #length = 0;
  #isCopying = false;
  /** Of the next byte, from 0. */
  #position = 0;
  #elementStart = 0;
  #count = 0;
  /** Where the elements of those lines began, and how many elements came before them. */
  #starts = new Float64Array(0);
  #countBefore = 0;

  /** `maxBytes` is of an element without its white space. */
  constructor(path: string | undefined, maxBytes: number, names: OptionNames = PARAMETER_NAMES) {
    this.#names = names;
    this.#path = path;
    this.#maxBytes = maxBytes;
  }

  get heldBytes(): number {
    return this.#length - this.#linesEnd;
  }

  /** Whether the elements so far were values of a sequence, and in no array. */
  get isSequence(): boolean {
    return this.#path === undefined && !this.#hasFoundList;
  }

  /** Whether no object or array is open. */
  get isBetweenValues(): boolean {
    return this.#closers.length === 0;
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
    // In an array, or in a sequence of RFC 7464, a number may have lost its last digits.
    if (this.#state === SCALAR && this.#closers.length === 0 && !this.#hasSeparators)
      yield* this.push(Buffer.of(SPACE));
    if (this.#state !== VALUE || this.#closers.length > 0) throw this.#fault('invalid JSON (unexpected end)');
  }

  /** Drops the lines that were given. */
  #makeRoom(bytes: number): void {
    const held = this.heldBytes;
    // Each element gains an LF.
    const needed = held + 2 * bytes + 1;
    const output = needed > this.#output.length ? Buffer.allocUnsafeSlow(needed + held) : this.#output;
    if (output !== this.#output || this.#linesEnd > 0) this.#output.copy(output, 0, this.#linesEnd, this.#length);
    [this.#output, this.#linesEnd, this.#length, this.#countBefore] = [output, 0, held, this.#count];
    if (this.#starts.length <= bytes) this.#starts = new Float64Array(bytes + 1);
  }

  #read(slice: Buffer): void {
    const memory = textMemory();
    if (memory !== undefined) {
      memory.inputVersion += 1;
      memory.input.set(slice);
    }
    const origin = this.#position;
    for (let at = 0; at < slice.length; at += 1) {
      if (this.#state === STRING) at = this.#afterPlain(slice, at);
      else if (memory !== undefined && this.#state <= FIRST_NAME) at = this.#afterSure(memory, at, slice);
      this.#position = origin + at;
      if (at < slice.length) this.#take(slice[at] as number);
      this.#position += Number(at < slice.length);
    }
    if (this.heldBytes > this.#maxBytes) throw this.#tooLarge();
  }

  /** Lets the kernel take what it is sure of, at the start of a value or a member. */
  #afterSure(memory: TextMemory, from: number, slice: Buffer): number {
    const depth = this.#closers.length;
    if ((slice[from] as number) <= SPACE || depth > KERNEL_DEPTH_MAX) return from;
    if (depth === this.#listDepth || (depth === 0 && this.isSequence)) return this.#split(memory, from, slice);
    const isObject = this.#state >= NAME;
    // The names on the path are for this code, and so is a value behind a name.
    if (depth === this.#steps.length || (!isObject && this.#closers.at(-1) !== CLOSE_BRACKET)) return from;
    const { kernel, output } = memory;
    const at = kernel.skim(from, slice.length, Number(isObject));
    if (at === from) return from;
    if (this.#isCopying) this.#length += output.copy(this.#output, this.#length, 0, kernel.staged_bytes());
    this.#state = isObject ? NAME : VALUE;
    return at;
  }

  #split({ kernel, output, offsets }: TextMemory, from: number, slice: Buffer): number {
    const isArray = Number(this.#closers.length > 0);
    for (let at = from; ;) {
      at = kernel.split(at, slice.length, isArray, this.#maxBytes, this.#position - from);
      const count = kernel.staged_records();
      if (count === 0) return at;
      this.#starts.set(offsets.subarray(0, count), this.#count - this.#countBefore);
      this.#linesEnd = this.#length += output.copy(this.#output, this.#length, 0, kernel.staged_bytes());
      this.#count += count;
      this.#state = VALUE;
      if (count < offsets.length) return at;
    }
  }

  /** Takes the bytes of a string that stand for themselves. */
  #afterPlain(slice: Buffer, start: number): number {
    const output = this.#output;
    let at = start;
    let length = this.#length;
    for (; at < slice.length; at += 1) {
      const byte = slice[at] as number;
      if (byte === QUOTE || byte === BACKSLASH || byte < SPACE) break;
      output[length++] = byte;
    }
    if (this.#isCopying) this.#length = length;
    return at;
  }

  #take(byte: number): void {
    // A number that reaches the next separator was cut off.
    if (this.#state === SCALAR && !SCALAR_BYTES.has(byte) && byte !== RECORD_SEPARATOR) this.#endScalar();
    if (this.#state > AFTER_VALUE) this.#takeInToken(byte);
    else if (byte !== SPACE && byte !== NEWLINE && byte !== CARRIAGE_RETURN && byte !== TAB) this.#beginToken(byte);
  }

  #beginToken(byte: number): void {
    const state = this.#state;
    const closer = this.#closers.at(-1);
    if (byte === closer && (state === AFTER_VALUE || state === FIRST_VALUE || state === FIRST_NAME)) this.#close(byte);
    else if (state <= FIRST_VALUE) this.#beginValue(byte);
    else if (state === AFTER_NAME && byte === COLON) this.#put(byte, VALUE);
    else if (state === AFTER_VALUE && byte === COMMA) this.#put(byte, closer === CLOSE_BRACKET ? VALUE : NAME);
    else if (state <= FIRST_NAME && byte === QUOTE) {
      this.#isName = true;
      this.#isCopying ||= this.#steps.length === this.#closers.length;
      this.#put(byte, STRING);
    } else throw this.#unexpected(byte);
  }

  #takeInToken(byte: number): void {
    const state = this.#state;
    if (state === SCALAR && byte !== RECORD_SEPARATOR) this.#takeInScalar(byte);
    else if (state === STRING && byte === QUOTE) this.#endString();
    else if (state === STRING && byte === BACKSLASH) this.#put(byte, ESCAPE);
    else if (state === ESCAPE && SHORT_ESCAPES.has(byte)) this.#put(byte, STRING);
    else if (state === ESCAPE && byte === 0x75) {
      this.#missing = 4;
      this.#put(byte, HEX);
    } else if (state === HEX && HEX_DIGITS.has(byte)) this.#put(byte, --this.#missing > 0 ? HEX : STRING);
    else if (state === MARK && byte === BYTE_ORDER_MARK.at(-this.#missing)) {
      this.#state = --this.#missing > 0 ? MARK : VALUE;
    } else throw this.#unexpected(byte);
  }

  #put(byte: number, state: number): void {
    if (this.#isCopying) this.#output[this.#length++] = byte;
    this.#state = state;
  }

  #beginValue(byte: number): void {
    const closers = this.#closers;
    // Of files that were concatenated, each may begin with a byte order mark.
    if (closers.length === 0 && byte === BYTE_ORDER_MARK[0]) {
      [this.#state, this.#missing] = [MARK, 2];
      return;
    }
    if (closers.length === 0 && byte === RECORD_SEPARATOR) {
      this.#hasSeparators = true;
      return;
    }
    const opens = byte === OPEN_BRACE || byte === OPEN_BRACKET;
    if (!opens && byte !== QUOTE && !SCALAR_BYTES.has(byte)) throw this.#unexpected(byte);
    if (this.#elementDepth < 0) this.#locate(byte);
    if (opens) {
      if (closers.push(byte + TO_CLOSING) > JSON_DEPTH_MAX) {
        throw this.#fault(`JSON must not be nested more than ${JSON_DEPTH_MAX} levels deep`);
      }
      this.#put(byte, byte === OPEN_BRACE ? FIRST_NAME : FIRST_VALUE);
    } else if (byte === QUOTE) {
      this.#isName = false;
      this.#put(byte, STRING);
    } else {
      [this.#scalar, this.#digits, this.#scalarStart] = ['', 0, this.#position];
      this.#takeInScalar(byte);
    }
  }

  /** Finds out what the value that begins with `byte` is: an element, their array, a step on the path, or none. */
  #locate(byte: number): void {
    const depth = this.#closers.length;
    const path = this.#path;
    if (depth === 0 && path === undefined && this.#beginsList(byte)) [this.#listDepth, this.#hasFoundList] = [1, true];
    else if (depth === this.#listDepth || path === undefined) {
      [this.#elementDepth, this.#elementStart, this.#isCopying] = [depth, this.#position, true];
    } else if (this.#steps.length === depth) {
      const step = this.#steps.at(-1);
      const name = step !== undefined && this.#closers.at(-1) === CLOSE_BRACKET ? String(step.index++) : this.#name;
      if (step?.rest === name) {
        if (byte !== OPEN_BRACKET) throw this.#fault(`${quote(path)} must be an array`);
        if (this.#hasFoundList) throw this.#fault(`${quote(path)} must not be repeated`);
        [this.#listDepth, this.#hasFoundList] = [depth + 1, true];
      } else if ((byte === OPEN_BRACE || byte === OPEN_BRACKET) && (step?.rest.startsWith(`${name}.`) ?? true)) {
        this.#steps.push({ rest: step?.rest.slice(name.length + 1) ?? path, index: 0 });
      }
    }
  }

  /** Whether the value at the top level that begins with `byte` is an array of records. */
  #beginsList(byte: number): boolean {
    const mayBeList = byte === OPEN_BRACKET && !this.#hasSeparators;
    if (!this.#hasFoundList) return mayBeList && this.#count === 0;
    if (mayBeList) return true;
    throw this.#fault(
      'the input begins with an array of records, so only such arrays may follow it: to store each value whole, ' +
        `put each on a line and use ${this.#names.lines}`,
    );
  }

  #takeInScalar(byte: number): void {
    this.#digits = byte >= 0x30 && byte <= 0x39 ? this.#digits + 1 : 0;
    if (this.#digits <= 2 && this.#scalar.length <= SCALAR_LENGTH_MAX) this.#scalar += String.fromCharCode(byte);
    this.#put(byte, SCALAR);
  }

  #endScalar(): void {
    if (WHOLE_SCALAR.test(this.#scalar)) this.#endValue();
    else throw this.#fault(`invalid JSON (no number, true, false or null at byte ${this.#scalarStart + 1})`);
  }

  #endString(): void {
    this.#put(QUOTE, AFTER_NAME);
    if (!this.#isName) this.#endValue();
    else if (this.#isCopying && this.#elementDepth < 0) this.#endNameOnPath();
  }

  #endNameOnPath(): void {
    if (this.heldBytes > this.#maxBytes) throw this.#tooLarge();
    this.#name = JSON.parse(this.#output.toString('utf8', this.#linesEnd, this.#length)) as string;
    [this.#length, this.#isCopying] = [this.#linesEnd, false];
  }

  #close(byte: number): void {
    const depth = this.#closers.length;
    if (depth === this.#listDepth) this.#listDepth = -1;
    if (depth === this.#steps.length) this.#steps.pop();
    this.#closers.pop();
    this.#put(byte, AFTER_VALUE);
    this.#endValue();
  }

  #endValue(): void {
    const depth = this.#closers.length;
    this.#state = depth === 0 ? VALUE : AFTER_VALUE;
    if (depth === this.#elementDepth) this.#endElement();
    if (depth > 0 || this.#path === undefined) return;
    if (!this.#hasFoundList) {
      const { path, json } = this.#names;
      throw this.#fault(
        `the JSON value that ends here has no array ${quote(this.#path)}: check its spelling and case; ${path} takes ` +
          `names joined by dots, such as hits.hits; for an array at the top level, drop it and use ${json}`,
      );
    }
    this.#hasFoundList = false;
  }

  #endElement(): void {
    if (this.heldBytes > this.#maxBytes) throw this.#tooLarge();
    if (!isUtf8(this.#output.subarray(this.#linesEnd, this.#length))) throw this.#fault('invalid UTF-8');
    this.#output[this.#length++] = NEWLINE;
    this.#starts[this.#count++ - this.#countBefore] = this.#elementStart;
    [this.#linesEnd, this.#elementDepth, this.#isCopying] = [this.#length, -1, false];
  }

  #unexpected(byte: number): MillraceError {
    const shown = byte < 0x80 ? quote(String.fromCharCode(byte)) : `0x${byte.toString(16)}`;
    return this.#fault(`invalid JSON (unexpected ${shown} at byte ${this.#position + 1})`);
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
    const [line, byte] = [this.#count + 1, (isInside ? this.#elementStart : this.#position) + 1];
    const place = isInside ? `element ${line} at byte ${byte}` : `byte ${byte}, before element ${line}`;
    return new MillraceError(code, `${place}: ${problem}`, { details: { ...details, line, byte } });
  }
}
