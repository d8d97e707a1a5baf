/** Refuses lines that are plainly something else, by the first one that is not blank, before any of it is stored. */
import type { PackedValues } from '../../internal.ts';
import { jsonFormOf, type OptionNames, type Warn } from '../../text/input-forms.ts';
import { refuse } from '../../text/json-line.ts';
import { afterSpace } from '../../text/json-scanner.ts';

const CARRIAGE_RETURN = 13;
const HEAD_BYTES = 300;
/** Bounds the blank lines that are held. */
const LINES_MAX = 100;
const READ_OUTPUT = /^\s*\{\s*"offset":\s*\d+,\s*"timestamp":\s*-?\d+,\s*"key":/;
const CR_REMEDY = "if they end lines, convert it with tr '\\r' '\\n'";

export class FormGate {
  readonly #names: OptionNames;
  readonly #isParsed: boolean;
  #lines = 0;
  #filledLines = 0;
  /** Why the input is refused if no second line comes. Its lines are held until then. */
  #ofSoleLine: Error | undefined;
  readonly #held: PackedValues[] = [];
  #hasReturns = false;

  /** `isParsed`: each line has to be an object with certain fields, so any such object is meant as a record. */
  constructor(names: OptionNames, isParsed: boolean) {
    this.#names = names;
    this.#isParsed = isParsed;
  }

  get heldBytes(): number {
    return this.#held.reduce((sum, { valueBytes }) => sum + valueBytes, 0);
  }

  /** The lines that may be stored by now. */
  pass(lines: PackedValues): PackedValues[] {
    for (let index = 0; index < lines.length && this.#filledLines < 2; index += 1) this.#see(lines.value(index));
    if (this.#ofSoleLine === undefined && this.#held.length === 0) return [lines];
    this.#held.push(lines.kept());
    return this.#ofSoleLine === undefined ? this.#held.splice(0) : [];
  }

  /** `keepsReturns`: the input had CRs and no LF, and was stored as one line. */
  end(warn: Warn, keepsReturns: boolean): void {
    if (this.#ofSoleLine !== undefined) throw this.#ofSoleLine;
    if (keepsReturns) warn(`the input has no LF, and is kept as one line with CRs in it: ${CR_REMEDY}`);
    else if (this.#hasReturns && this.#filledLines === 1) warn(`the input is one line with CRs in it: ${CR_REMEDY}`);
  }

  #see(line: Buffer): void {
    this.#lines += 1;
    if (this.#lines > LINES_MAX) this.#filledLines = 2;
    else if (afterSpace(line, 0) === line.length) return;
    else this.#filledLines += 1;
    this.#ofSoleLine = this.#filledLines === 1 ? this.#judge(line) : undefined;
  }

  #judge(line: Buffer): Error | undefined {
    const { raw, records } = this.#names;
    const refusal = (advice: string): Error =>
      refuse(this.#lines, this.#isParsed ? advice : `${advice}; ${raw} stores each line as it is`);
    if (!this.#isParsed && READ_OUTPUT.test(line.toString('latin1', 0, HEAD_BYTES))) {
      throw refusal(`the input is the output of a read: ${records} copies its keys, timestamps and values`);
    }
    this.#hasReturns = !this.#isParsed && line.subarray(0, -1).includes(CARRIAGE_RETURN) && !line.includes(0);
    const form = jsonFormOf(line, this.#names);
    if (form?.kind === 'spanning') throw refusal(form.advice);
    return form === undefined || (this.#isParsed && form.kind === 'whole object') ? undefined : refusal(form.advice);
  }
}
