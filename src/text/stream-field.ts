/** The name of the stream that a field of a JSON line chooses: a prefix, followed by the field's value. */
import { textBytes } from '../base/write-text.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { printable, quote } from '../errors/quote.ts';
import { STREAM_NAME_BYTES_MAX } from '../limits/limits.ts';
import { LEASE_STREAM } from '../record/lease-stream.ts';
import { keyOrProblem } from './field-key.ts';
import type { ValueReader } from './json-field.ts';

export interface StreamNaming {
  /** The path of the field. */
  readonly streamField: string;
  readonly prefix: string;
  /** Throws for a name that a user cannot give to a stream, which includes those of all hidden streams. */
  readonly checkName: (name: string) => void;
  /** Whether a stream takes the lines that would be refused. */
  readonly takesOdd?: boolean;
}

interface KnownName {
  readonly prefix: string;
  /** In ASCII, so that each of its units is one byte of the field. */
  readonly value: string;
  readonly name: string;
}

/** A power of two. */
const KNOWN_MAX = 4_096;
/** The last name that was made for each hash of a value. Making a string costs as much as scanning a short line. */
let known: (KnownName | undefined)[] | undefined;

export function streamNameReader({ prefix, checkName }: StreamNaming): ValueReader<{ readonly name: string }> {
  return (json, start, end) => {
    const value = keyOrProblem(json, start, end, 'the name of a stream');
    if (typeof value === 'string') return value;
    if (value.length === 0) return 'must not be empty, because it names the stream';
    const name = prefix + value.toString();
    if (name === LEASE_STREAM) return `must not name the stream ${quote(name)}, which the Kafka listener uses`;
    try {
      checkName(name);
    } catch (error) {
      if (!isMillraceError(error)) throw error;
      return `gives no valid name: ${printable(error.message)}`;
    }
    return { name };
  };
}

/** The longest value that the kernel may accept. It knows the reserved name only by its first character. */
export function plainValueBytesMax(prefix: string): number {
  return prefix !== '' && LEASE_STREAM.startsWith(prefix) ? 0 : STREAM_NAME_BYTES_MAX - textBytes(prefix);
}

/** Returns the name for a value that the kernel has accepted, which lies in `bytes` from `start` to `end`. */
export function streamNameAt(prefix: string, bytes: Buffer, start: number, end: number): string {
  known ??= Array.from({ length: KNOWN_MAX });
  let hash = 0;
  for (let at = start; at < end; at += 1) hash = Math.imul(hash ^ (bytes[at] as number), 0x9e3779b1);
  const slot = (hash >>> 16) & (KNOWN_MAX - 1);
  const last = known[slot];
  if (last !== undefined && last.prefix === prefix && isText(last.value, bytes, start, end)) return last.name;
  const value = bytes.toString('utf8', start, end);
  const name = prefix + value;
  if (value.length === end - start) known[slot] = { prefix, value, name };
  return name;
}

function isText(text: string, bytes: Buffer, start: number, end: number): boolean {
  if (text.length !== end - start) return false;
  for (let at = start; at < end; at += 1) if (text.charCodeAt(at - start) !== bytes[at]) return false;
  return true;
}
