/** A line that has to be a JSON object. */
import { isUtf8 } from 'node:buffer';
import { MillraceError } from '../errors/millrace-error.ts';
import { formOf } from './input-forms.ts';
import { type JsonLimits, JsonProblem, type MemberVisitor, scanJson } from './json-scanner.ts';

/** Visits its members. `line` is its number, from 1; `advice` is for a line in no form that has a remedy of its own. */
export function scanLine(bytes: Buffer, line: number, visit: MemberVisitor, advice = '', limits?: JsonLimits): void {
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
  const form = formOf(bytes);
  throw refuse(line, form === undefined ? `${problem}${advice}` : `${problem}; ${form}`);
}

export function refuse(line: number, problem: string): MillraceError {
  return new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', `line ${line}: ${problem}`, { details: { line } });
}
