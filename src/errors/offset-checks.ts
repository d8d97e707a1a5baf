/** What is said of offsets that a stream does not have. */
import { invalid, shown } from './argument-checks.ts';
import { termsOf } from './feed-names.ts';
import { MillraceError } from './millrace-error.ts';

/** Throws `ERR_MILLRACE_INVALID_ARGUMENT` for what is no number, `ERR_MILLRACE_OFFSET_OUT_OF_RANGE` for a wrong one. */
export function checkOffset(offset: unknown, place: string = 'offset'): asserts offset is number {
  if (Number.isSafeInteger(offset) && (offset as number) >= 0) return;
  const message = `${place} must be an integer from 0 to ${Number.MAX_SAFE_INTEGER}, not ${shown(offset)}`;
  if (typeof offset !== 'number') throw invalid(message);
  throw new MillraceError('ERR_MILLRACE_OFFSET_OUT_OF_RANGE', message);
}

/** `bound`: where the stream ends, or begins. */
export function outOfRange(stream: string, offset: number, bound: number): MillraceError {
  const where = offset > bound ? 'beyond the end: the next' : 'below the start: the first';
  return withBound(stream, offset, bound, `is ${where} ${termsOf(stream).place} is ${bound}`);
}

/** For a place that has to be a record. `last`: the offset of the last one, -1 where there is none. */
export function beyondLast(stream: string, offset: number, last: number): MillraceError {
  return withBound(
    stream,
    offset,
    last,
    last < 0 ? `does not exist: the ${termsOf(stream).kind} is empty` : `is beyond the last record, ${last}`,
  );
}

/** For a consumer's offset, when the record behind it has been removed. */
export function belowStart(stream: string, offset: number, firstOffset: number): MillraceError {
  const fix = `set ${firstOffset - 1} or more, or delete the offset (--delete, or DELETE) to replay all that is left`;
  return withBound(stream, offset, firstOffset - 1, `would start the consumer at a removed record: ${fix}`);
}

function withBound(stream: string, offset: number, bound: number, problem: string): MillraceError {
  const { subject, place } = termsOf(stream);
  const message = `${subject}: ${place} ${offset} ${problem}`;
  return new MillraceError('ERR_MILLRACE_OFFSET_OUT_OF_RANGE', message, { details: { stream, offset, bound } });
}
