/** Refuses a record line before its end has arrived, once one of its strings is too long for any record. */
import { LARGE_BODY_BYTES } from '../../limits/limits.ts';
import { refuse } from '../../text/json-line.ts';
import { QUOTE } from '../../text/json-scanner.ts';

const BACKSLASH = 0x5c;
const LETTER_U = 0x75;
/** A character stands for at least this many bytes, as it does in base64. */
const BYTES_PER_CHARACTER = 0.75;
const PADDING_MAX = 2;

/** Is shown the beginning of a line, each time that it has grown. */
export type LineMeter = (beginning: Buffer, line: number) => void;

/** Shorter lines than `LARGE_BODY_BYTES` are read whole, so that their error has the record's exact size. */
export function recordMeter(maxRecordBytes: number): LineMeter {
  let [current, at, characters, longest, isInString] = [0, 0, 0, 0, false];
  return (beginning, line) => {
    if (beginning.length <= LARGE_BODY_BYTES) return;
    if (line !== current) [current, at, longest, isInString] = [line, 0, 0, false];
    for (; at + 1 < beginning.length; at += 1) {
      const byte = beginning[at];
      if (byte === QUOTE) [isInString, characters] = [!isInString, 0];
      else if (isInString) longest = Math.max(longest, ++characters);
      if (byte === BACKSLASH) at += beginning[at + 1] === LETTER_U ? 5 : 1;
    }
    const bytes = Math.floor((longest - PADDING_MAX) * BYTES_PER_CHARACTER);
    if (bytes <= maxRecordBytes) return;
    const problem = `a record must have at most ${maxRecordBytes} bytes, and this one has at least ${bytes}`;
    throw refuse(line, problem, 'ERR_MILLRACE_RECORD_TOO_LARGE', { bytes, maxRecordBytes });
  };
}
