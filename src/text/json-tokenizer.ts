/**
 * Checks the grammar of a sequence of JSON values one byte at a time, and says what each byte is. It keeps none of the
 * text, so a chunk of input may end anywhere.
 */
import { quote } from '../errors/quote.ts';
import { RECORD_SEPARATOR } from './input-forms.ts';
import { BACKSLASH, OPEN_BRACE, OPEN_BRACKET, QUOTE, TO_CLOSING } from './json-scanner.ts';

const [TAB, NEWLINE, CARRIAGE_RETURN, SPACE, COMMA, COLON] = [0x09, 0x0a, 0x0d, 0x20, 0x2c, 0x3a];
const [ZERO, NINE, LETTER_U] = [0x30, 0x39, 0x75];
const CLOSE_BRACKET: number = OPEN_BRACKET + TO_CLOSING;
const BYTE_ORDER_MARK: Buffer = Buffer.from('\ufeff');
/** This is 1 for each byte that a scalar may have. A table is faster than a set, and every digit is looked up. */
const SCALAR_BYTES = new Uint8Array(256);
for (const byte of Buffer.from('0123456789+-.Eaeflnrstu')) SCALAR_BYTES[byte] = 1;
const HEX_DIGITS: ReadonlySet<number> = new Set(Buffer.from('0123456789abcdefABCDEF'));
const SHORT_ESCAPES: ReadonlySet<number> = new Set(Buffer.from('"\\/bfnrt'));
const WHOLE_SCALAR = /^(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)$/;
const SCALAR_LENGTH_MAX = 10;

// Between tokens, the state says what must come next. White space may come first.
const EXPECT_VALUE = 0;
const EXPECT_VALUE_OR_CLOSE = 1;
const EXPECT_NAME = 2;
const EXPECT_NAME_OR_CLOSE = 3;
const EXPECT_COLON = 4;
const EXPECT_COMMA_OR_CLOSE = 5;
// Inside a token, the state says which kind it is. A scalar is a number, `true`, `false` or `null`.
const IN_STRING = 6;
const IN_ESCAPE = 7;
const IN_UNICODE_ESCAPE = 8;
const IN_SCALAR = 9;
const IN_BYTE_ORDER_MARK = 10;

/** White space, byte order marks and separators are `ignored`. A `middle` byte neither begins nor ends anything. */
type ByteRole = 'ignored' | 'middle' | 'valueStart' | 'valueEnd' | 'nameStart' | 'nameEnd';

export class JsonTokenizer {
  readonly #fault: (problem: string) => Error;
  #state: number = EXPECT_VALUE;
  /** The closing byte of each object and array that is open. */
  readonly #closers: number[] = [];
  #hasSeparators = false;
  /** Whether the open string is the name of a member. */
  #isName = false;
  /** How many bytes an escape or a byte order mark still needs. */
  #missing = 0;
  /** The open scalar with at most two digits in a row, which is enough to check it. */
  #scalar = '';
  #digitsInRow = 0;
  #scalarStart = 0;

  /** `fault` makes the error for invalid JSON. */
  constructor(fault: (problem: string) => Error) {
    this.#fault = fault;
  }

  /** The number of objects and arrays that are open. */
  get depth(): number {
    return this.#closers.length;
  }

  /** Whether the input has had a record separator of RFC 7464. */
  get hasSeparators(): boolean {
    return this.#hasSeparators;
  }

  get isInString(): boolean {
    return this.#state === IN_STRING;
  }

  get isInScalar(): boolean {
    return this.#state === IN_SCALAR;
  }

  get expectsName(): boolean {
    return this.#state === EXPECT_NAME || this.#state === EXPECT_NAME_OR_CLOSE;
  }

  /** Whether an item may come next: a member of an object, an element of an array, or a value at the top level. */
  get expectsItem(): boolean {
    if (this.#state !== EXPECT_VALUE && this.#state !== EXPECT_VALUE_OR_CLOSE) return this.expectsName;
    return this.depth === 0 || this.#closers.at(-1) === CLOSE_BRACKET;
  }

  /** Notes that the caller has itself checked whole items, each with the comma behind it. */
  skipItems(): void {
    this.#state = this.expectsName ? EXPECT_NAME : EXPECT_VALUE;
  }

  /** A scalar has no closing byte, so inside one the caller first asks whether it ends in front of each byte. */
  endScalarBefore(byte: number): boolean {
    // A number that reaches the next separator was cut off, and `take` refuses it.
    if (SCALAR_BYTES[byte] === 1 || byte === RECORD_SEPARATOR) return false;
    if (!WHOLE_SCALAR.test(this.#scalar))
      throw this.#fault(`invalid JSON (no number, true, false or null at byte ${this.#scalarStart + 1})`);
    this.#endValue();
    return true;
  }

  /** Takes the byte at `position`. The caller may leave out the bytes of a string that stand for themselves. */
  take(byte: number, position: number): ByteRole {
    return this.#roleOf(byte, position) ?? this.#refuse(byte, position);
  }

  /** Throws if the input ends inside a value. */
  end(): void {
    if (this.#state !== EXPECT_VALUE || this.depth > 0) throw this.#fault('invalid JSON (unexpected end)');
  }

  /** Moves to the next state, or returns `undefined` if the byte is not allowed in this one. */
  #roleOf(byte: number, position: number): ByteRole | undefined {
    switch (this.#state) {
      case IN_SCALAR:
        return byte === RECORD_SEPARATOR ? undefined : this.#extendScalar(byte);
      case IN_STRING:
        if (byte === QUOTE) return this.#isName ? this.#enter(EXPECT_COLON, 'nameEnd') : this.#endValue();
        return byte < SPACE ? undefined : this.#enter(byte === BACKSLASH ? IN_ESCAPE : IN_STRING);
      case IN_ESCAPE:
        if (byte !== LETTER_U) return SHORT_ESCAPES.has(byte) ? this.#enter(IN_STRING) : undefined;
        this.#missing = 4;
        return this.#enter(IN_UNICODE_ESCAPE);
      case IN_UNICODE_ESCAPE:
        return HEX_DIGITS.has(byte) ? this.#enter(--this.#missing > 0 ? IN_UNICODE_ESCAPE : IN_STRING) : undefined;
      case IN_BYTE_ORDER_MARK:
        if (byte !== BYTE_ORDER_MARK.at(-this.#missing)) return undefined;
        return this.#enter(--this.#missing > 0 ? IN_BYTE_ORDER_MARK : EXPECT_VALUE, 'ignored');
      default:
        if (byte === SPACE || byte === NEWLINE || byte === CARRIAGE_RETURN || byte === TAB) return 'ignored';
        return this.#beginToken(byte, position);
    }
  }

  #beginToken(byte: number, position: number): ByteRole | undefined {
    const closer = this.#closers.at(-1);
    switch (this.#state) {
      case EXPECT_VALUE:
        return this.#beginValue(byte, position);
      case EXPECT_VALUE_OR_CLOSE:
        return byte === closer ? this.#close() : this.#beginValue(byte, position);
      case EXPECT_NAME:
        return this.#beginName(byte);
      case EXPECT_NAME_OR_CLOSE:
        return byte === closer ? this.#close() : this.#beginName(byte);
      case EXPECT_COLON:
        return byte === COLON ? this.#enter(EXPECT_VALUE) : undefined;
      case EXPECT_COMMA_OR_CLOSE:
        if (byte === COMMA) return this.#enter(closer === CLOSE_BRACKET ? EXPECT_VALUE : EXPECT_NAME);
        return byte === closer ? this.#close() : undefined;
      default:
        return undefined;
    }
  }

  #refuse(byte: number, position: number): never {
    const shown = byte < 0x80 ? quote(String.fromCharCode(byte)) : `0x${byte.toString(16)}`;
    throw this.#fault(`invalid JSON (unexpected ${shown} at byte ${position + 1})`);
  }

  #enter(state: number, role: ByteRole = 'middle'): ByteRole {
    this.#state = state;
    return role;
  }

  #beginName(byte: number): ByteRole | undefined {
    this.#isName = true;
    return byte === QUOTE ? this.#enter(IN_STRING, 'nameStart') : undefined;
  }

  #beginValue(byte: number, position: number): ByteRole | undefined {
    if (byte === OPEN_BRACE || byte === OPEN_BRACKET) {
      this.#closers.push(byte + TO_CLOSING);
      return this.#enter(byte === OPEN_BRACE ? EXPECT_NAME_OR_CLOSE : EXPECT_VALUE_OR_CLOSE, 'valueStart');
    }
    if (byte === QUOTE) {
      this.#isName = false;
      return this.#enter(IN_STRING, 'valueStart');
    }
    if (SCALAR_BYTES[byte] === 0) return this.depth === 0 ? this.#takeBetweenValues(byte) : undefined;
    this.#scalar = '';
    this.#digitsInRow = 0;
    this.#scalarStart = position;
    this.#extendScalar(byte);
    return this.#enter(IN_SCALAR, 'valueStart');
  }

  /** A separator or a byte order mark may precede any value at the top level, because files get concatenated. */
  #takeBetweenValues(byte: number): ByteRole | undefined {
    if (byte === RECORD_SEPARATOR) {
      this.#hasSeparators = true;
      return 'ignored';
    }
    this.#missing = BYTE_ORDER_MARK.length - 1;
    return byte === BYTE_ORDER_MARK[0] ? this.#enter(IN_BYTE_ORDER_MARK, 'ignored') : undefined;
  }

  #extendScalar(byte: number): ByteRole {
    this.#digitsInRow = byte >= ZERO && byte <= NINE ? this.#digitsInRow + 1 : 0;
    if (this.#digitsInRow <= 2 && this.#scalar.length <= SCALAR_LENGTH_MAX) this.#scalar += String.fromCharCode(byte);
    return 'middle';
  }

  #close(): ByteRole {
    this.#closers.pop();
    return this.#endValue();
  }

  #endValue(): ByteRole {
    return this.#enter(this.depth === 0 ? EXPECT_VALUE : EXPECT_COMMA_OR_CLOSE, 'valueEnd');
  }
}
