/** A line that has to be a JSON object. */
import { isUtf8 } from 'node:buffer';
import type { ErrorCode } from '../errors/codes.ts';
import { type ErrorDetails, MillraceError } from '../errors/millrace-error.ts';
import { type JsonLimits, JsonProblem, type MemberVisitor, scanJson } from './json-scanner.ts';

/** For errors: the number of a line, from 1, or the path of a value in a document, such as `appends[0]`. */
export type Where = number | string;

/** Visits its members. `advice` ends errors. */
export function scanLine(bytes: Buffer, line: Where, visit: MemberVisitor, advice = '', limits?: JsonLimits): void {
  let problem = 'invalid UTF-8';
  try {
    if (isUtf8(bytes)) {
      if (scanJson(bytes, visit, limits)) return;
      problem = 'expected a JSON object';
    }
  } catch (error) {
    if (!(error instanceof JsonProblem)) throw error;
    problem = error.message;
  }
  throw refuse(line, problem + advice);
}

export function refuse(
  where: Where,
  problem: string,
  code: ErrorCode = 'ERR_MILLRACE_INVALID_ARGUMENT',
  details: ErrorDetails = {},
): MillraceError {
  if (typeof where === 'string') return new MillraceError(code, `${where}: ${problem}`, { details });
  return new MillraceError(code, `line ${where}: ${problem}`, { details: { ...details, line: where } });
}
