/**
 * Text whose lines end with CR alone gets LF. Inside a line, as of a progress bar, a CR ends nothing: so it counts only
 * in text that could not be stored as one line anyway, or that has no named format, no LF, and a CR at its end. Until
 * that is known, the first line is held back, which is not whole yet in any case.
 */
import { ByteCollector } from './byte-collector.ts';
import { isJson, type Warn } from '../../text/input-forms.ts';
import { afterSpace } from '../../text/json-scanner.ts';

const NEWLINE = 10;
const CARRIAGE_RETURN = 13;

export interface CrOptions {
  readonly maxLineBytes: number;
  /** Whether each line has to be JSON. */
  readonly isParsed: boolean;
  /** Whether each line takes a publishing id. */
  readonly isNumbered: boolean;
  /** Whoever names a format may send any line alone and without its LF. */
  readonly isFormatAssumed: boolean;
  /** Whether a CR at the end of a line is removed. */
  readonly crlf: boolean;
  readonly warn: Warn;
}

export class CrLines {
  readonly #options: CrOptions;
  #lineEnd: 'unknown' | 'lf' | 'cr' = 'unknown';
  readonly #held: ByteCollector = new ByteCollector();
  #lastByte = 0;
  #hasWarned = false;
  #keepsReturns = false;

  constructor(options: CrOptions) {
    this.#options = options;
  }

  get heldBytes(): number {
    return this.#held.length;
  }

  /** Whether the first line keeps CRs that may have been meant to end lines. */
  get keepsReturns(): boolean {
    return this.#keepsReturns;
  }

  /** What can be split at LF by now. */
  *push(chunk: Buffer): Generator<Buffer> {
    const room = this.#options.maxLineBytes + '\r\n'.length - this.#held.length;
    let rest = chunk;
    if (this.#lineEnd === 'unknown') {
      const hasNewline = chunk.subarray(0, room).includes(NEWLINE);
      if (!hasNewline) {
        this.#held.push(chunk.subarray(0, room));
        if (chunk.length < room) return;
        rest = chunk.subarray(room);
      }
      const text = this.#held.take();
      if (hasNewline && !this.#options.isParsed)
        this.#keepsReturns = mayEndLines(
          Buffer.concat([text, chunk.subarray(0, chunk.indexOf(NEWLINE))]).subarray(0, -1),
        );
      this.#lineEnd = !hasNewline && mayEndLines(text) && !this.#hasReturnInJson(text) ? 'cr' : 'lf';
      yield this.#translated(text);
    }
    const newline = this.#lineEnd === 'cr' ? rest.indexOf(NEWLINE) : -1;
    if (newline >= 0) {
      yield this.#translated(rest.subarray(0, newline));
      this.#warnOfSplit();
    }
    yield this.#translated(rest.subarray(Math.max(0, newline)));
  }

  /** What was held back, now that no LF has come. */
  end(): Buffer {
    let text = this.#held.take();
    if (this.#lineEnd === 'unknown') {
      this.#lineEnd = mayEndLines(text) && !this.#isOneLine(text) ? 'cr' : 'lf';
      const line = this.#options.crlf ? text.subarray(0, -1) : text;
      this.#keepsReturns = this.#lineEnd === 'lf' && line.includes(CARRIAGE_RETURN);
      text = this.#translated(text);
    }
    const isExpected = this.#lastByte === CARRIAGE_RETURN && !this.#options.isNumbered;
    if (this.#lineEnd === 'cr' && !isExpected) this.#warnOfSplit();
    return text;
  }

  /** Of the beginning of a long input. A parsed line can be longer than its record, and have CR as white space. */
  #hasReturnInJson(text: Buffer): boolean {
    const end = text.indexOf(CARRIAGE_RETURN, afterSpace(text, 0));
    return this.#options.isParsed && end >= 0 && !isJson(text.subarray(0, end));
  }

  /** Of a whole input with CR and without LF. In JSON, a CR can also be white space. */
  #isOneLine(text: Buffer): boolean {
    const { isParsed, isFormatAssumed, crlf, maxLineBytes } = this.#options;
    if (isParsed && text.indexOf(CARRIAGE_RETURN) < text.length - 1) return isJson(text);
    if (text.at(-1) !== CARRIAGE_RETURN) return text.length <= maxLineBytes;
    return !isFormatAssumed && text.length - (crlf ? 1 : 0) <= maxLineBytes;
  }

  #translated(chunk: Buffer): Buffer {
    if (this.#lineEnd === 'lf') return chunk;
    const text = Buffer.allocUnsafe(chunk.length);
    let length = 0;
    let last = this.#lastByte;
    for (let at = 0; at < chunk.length; at += 1) {
      const byte = chunk[at] as number;
      if (byte !== NEWLINE || last !== CARRIAGE_RETURN) text[length++] = byte === CARRIAGE_RETURN ? NEWLINE : byte;
      last = byte;
    }
    this.#lastByte = last;
    return text.subarray(0, length);
  }

  #warnOfSplit(): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const ids = this.#options.isNumbered ? ': each of these lines takes a publishing id' : '';
    this.#options.warn(`every CR is taken as a line end, because the first line could not be stored otherwise${ids}`);
  }
}

function mayEndLines(text: Buffer): boolean {
  return text.includes(CARRIAGE_RETURN) && !text.includes(0);
}
