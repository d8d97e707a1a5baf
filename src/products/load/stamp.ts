/**
 * Every record of a test has an id, from which a reader knows when it was due and whether it was acknowledged. A
 * made-up value begins with it. The user's values stay as they are, so those records have it in a header.
 */
import { STAMP_BYTES } from './settings.ts';

export const ID_HEADER = 'load-id';
/** A stamp has six bits in each byte, from this character on: it is text, and has no line break. */
const ZERO = 48;

export interface StampedRecord {
  readonly value: Buffer | null;
  readonly headers: readonly (readonly [string, Buffer | null])[];
}

/** Milliseconds since the epoch, with a fraction: a clock that all threads of a process share, and that never jumps. */
export function preciseNow(): number {
  return performance.timeOrigin + performance.now();
}

export function writeStamp(bytes: Buffer, at: number, id: number): void {
  const high = Math.floor(id / 2 ** 24);
  for (let digit = 0; digit < 4; digit += 1) {
    bytes[at + digit] = ZERO + ((id >>> (6 * digit)) & 63);
    bytes[at + 4 + digit] = ZERO + ((high >>> (6 * digit)) & 63);
  }
}

/** Of a record that no test has sent, any number or `NaN`. */
export function idOf({ value, headers }: StampedRecord): number {
  const header = headers.at(-1);
  if (header?.[0] === ID_HEADER) return Number(String(header[1]));
  let id = 0;
  for (let at = STAMP_BYTES - 1; at >= 0; at -= 1) id = 64 * id + (value?.[at] ?? NaN) - ZERO;
  return id;
}
