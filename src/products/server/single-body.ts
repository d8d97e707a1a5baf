/** Refuses a body that is stored as one record and is said to be JSON, but would stop a JSON reader. */
import { isUtf8 } from 'node:buffer';
import { invalid } from '../../errors/argument-checks.ts';
import { jsonProblemOf } from '../../text/input-forms.ts';

export function checkJsonBody(body: Buffer): void {
  const problem = isUtf8(body) ? jsonProblemOf(body)?.message : 'invalid UTF-8';
  if (problem === undefined) return;
  throw invalid(
    `a body of application/json must be one JSON value in UTF-8 without a byte order mark: ${problem}; ` +
      'format=json stores each of several values as a record, and raw=true stores the body as one record',
  );
}
