/** What became of the lines of an input, so that an import that stops can name the line at which to resume. */
import { required } from '../../base/assert.ts';
import { isMillraceError, type MillraceError } from '../../errors/millrace-error.ts';

/**
 * Takes a line or a CSV row without its last LF, and returns the number of bytes that it wrote. Without a reason, it is
 * a part of a line that goes on.
 */
export type SetAside = (text: Buffer, reason: MillraceError | undefined) => number;

/** The beginning of a line, and what came before it. */
export interface InputPosition {
  readonly line: number;
  readonly records: number;
  readonly rejected: number;
  readonly rejectedBytes: number;
}

export class LineLedger {
  /** Earlier lines are skipped. */
  readonly fromLine: number;
  readonly #setAside: SetAside | undefined;
  readonly #end: Record<keyof InputPosition, number>;
  /** From each of these to the next, records come from consecutive lines. */
  readonly #anchors: InputPosition[] = [];
  #couldSetAside = false;
  /** What was set aside of a line that has not ended. */
  #partBytes = 0;

  constructor(fromLine: number = 1, setAside?: SetAside) {
    this.fromLine = fromLine;
    this.#setAside = setAside;
    this.#end = { line: fromLine, records: 0, rejected: 0, rejectedBytes: 0 };
  }

  /** Whether the input stopped at a line only because there was nowhere to put it. */
  get couldSetAside(): boolean {
    return this.#couldSetAside;
  }

  /** The lines from `line` on became `count` records. */
  take(line: number, count: number): void {
    const anchor = this.#anchors.at(-1);
    if (anchor === undefined || line - anchor.line !== this.#end.records - anchor.records) {
      this.#anchors.push({ ...this.#end, line });
    }
    this.#end.records += count;
  }

  /** Sets the line aside, or throws the reason. A long line comes in parts. */
  reject(text: Buffer, reason: unknown, isLast: boolean = true): void {
    if (!isMillraceError(reason)) throw reason;
    this.#couldSetAside = this.#setAside === undefined;
    if (this.#setAside === undefined) throw reason;
    this.#partBytes += this.#setAside(text, isLast ? reason : undefined);
    if (!isLast) return;
    this.#end.rejectedBytes += this.#partBytes;
    this.#end.rejected += 1;
    this.#partBytes = 0;
  }

  /** All lines before `line` are dealt with. */
  reach(line: number): void {
    this.#end.line = Math.max(this.#end.line, line);
  }

  /** Nobody will ask about fewer than `records`. */
  forget(records: number): void {
    const needed = this.#anchors.findLastIndex((anchor) => anchor.records <= records);
    this.#anchors.splice(0, needed);
  }

  /** Where the input goes on if its first `records` records are stored. */
  positionAfter(records: number): InputPosition {
    if (records >= this.#end.records) return { ...this.#end };
    const found = this.#anchors.findLast((anchor) => anchor.records <= records);
    const anchor = required(found, 'the lines of records in flight are known');
    return { ...anchor, records, line: anchor.line + records - anchor.records };
  }
}
