/**
 * Refuses an input without a named format that is JSON, but not one value per line. A program's output may only begin
 * like that, so such lines are held until one of them is no JSON, or is a JSON line of its own.
 */
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { ValueRanges } from '../../internal.ts';
import { KIB } from '../../limits/limits.ts';
import {
  gluedAdvice,
  isJson,
  jsonFormOf,
  type OptionNames,
  RECORD_SEPARATOR,
  sequenceAdvice,
} from '../../text/input-forms.ts';
import { refuse } from '../../text/json-line.ts';
import { afterSpace, OPEN_BRACE } from '../../text/json-scanner.ts';
import { JsonSplitter } from '../../text/json-splitter.ts';

const LINE_END: Buffer = Buffer.from('\n');
const HEAD_BYTES = 300;
/** Text that is still JSON so far behind its first line is taken to be JSON. */
const PROOF_BYTES: number = 64 * KIB;
const READ_OUTPUT = /^\s*\{\s*"offset":\s*\d+,\s*"timestamp":\s*-?\d+,\s*"key":/;

export class FormGate {
  readonly #names: OptionNames;
  readonly #isParsed: boolean;
  #lines = 0;
  #filledLines = 0;
  #laterBytes = 0;
  /** Why the input is refused, unless a later line shows otherwise. */
  #suspicion: Error | undefined;
  /** Checks the text, if its first value does not end on the first line. */
  #splitter: JsonSplitter | undefined;
  #beginsWithObject = false;
  readonly #held: ValueRanges[] = [];

  /** `isParsed`: each line has to be an object with certain fields, so any such object is meant as a record. */
  constructor(names: OptionNames, isParsed: boolean) {
    this.#names = names;
    this.#isParsed = isParsed;
  }

  /** The lines that may be stored by now. */
  pass(lines: ValueRanges): ValueRanges[] {
    for (let index = 0; index < lines.length && !this.#isOpen; index += 1) this.#see(lines.value(index));
    if (this.#suspicion === undefined && this.#held.length === 0) return [lines];
    this.#held.push(lines.kept());
    return this.#suspicion === undefined ? this.#held.splice(0) : [];
  }

  /** Throws, or returns what it holds: at the end of the input, or at the `beginning` of a line that is too long. */
  settle(beginning?: Buffer): ValueRanges[] {
    if (beginning !== undefined && !this.#isOpen) this.#see(beginning);
    // An object that a crash has cut off can seem to go on in the one line behind it.
    const isTorn = this.#filledLines <= 2 && this.#beginsWithObject && this.#splitter?.isBetweenValues === false;
    if (this.#suspicion !== undefined && !isTorn) throw this.#suspicion;
    return this.release();
  }

  /** Gives up its suspicion, and returns what it holds. */
  release(): ValueRanges[] {
    this.#suspicion = undefined;
    return this.#held.splice(0);
  }

  get #isOpen(): boolean {
    return this.#filledLines > 0 && this.#suspicion === undefined;
  }

  #see(line: Buffer): void {
    this.#lines += 1;
    const isFilled = afterSpace(line, 0) < line.length;
    if (this.#suspicion !== undefined) {
      if (isFilled && !this.#goesOn(line)) this.#suspicion = undefined;
      else if (this.#laterBytes > PROOF_BYTES) throw this.#suspicion;
      this.#laterBytes += line.length + 1;
    } else if (isFilled) this.#judge(line);
    this.#filledLines += Number(isFilled);
  }

  #judge(line: Buffer): void {
    const { lines, records } = this.#names;
    const refusal = (problem: string): Error =>
      refuse(this.#lines, this.#isParsed ? problem : `${problem}; ${lines} stores each line as it is`);
    if (!this.#isParsed && READ_OUTPUT.test(line.toString('latin1', 0, HEAD_BYTES))) {
      throw refusal(`the input is the output of a read: ${records} copies its keys, timestamps and values`);
    }
    const advice = sequenceAdvice(line, this.#names) ?? (this.#isParsed ? undefined : gluedAdvice(line, this.#names));
    if (advice !== undefined) throw refusal(advice);
    const form = jsonFormOf(line, this.#names);
    if (form === undefined || (this.#isParsed && form.kind === 'whole object')) return;
    if (form.kind === 'spanning') {
      this.#beginsWithObject = line[afterSpace(line, 0)] === OPEN_BRACE;
      this.#splitter = new JsonSplitter(undefined, Infinity);
      // Behind a separator, the splitter takes any values in any order.
      Array.from(this.#splitter.push(Buffer.of(RECORD_SEPARATOR)));
    }
    if (this.#splitter === undefined || this.#goesOn(line)) this.#suspicion = refusal(form.advice);
  }

  /** Whether the text is still JSON that spans lines. */
  #goesOn(line: Buffer): boolean {
    if (this.#splitter === undefined || (this.#splitter.isBetweenValues && isJson(line))) return false;
    try {
      for (const part of [LINE_END, line]) Array.from(this.#splitter.push(part));
      return true;
    } catch (error) {
      if (isMillraceError(error)) return false;
      throw error;
    }
  }
}
