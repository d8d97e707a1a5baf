/** Refuses a body that is stored as one record, but was plainly meant as several, or would stop a JSON reader. */
import { isUtf8 } from 'node:buffer';
import { invalid } from '../../errors/argument-checks.ts';
import { isJson } from '../../text/input-forms.ts';
import { afterSpace, JsonProblem, OPEN_BRACE, scanJson } from '../../text/json-scanner.ts';

const NEWLINE = 10;
const OR_RAW = 'raw=true stores the body as one record';

export function checkSingleBody(body: Buffer, mediaType: string): void {
  if (mediaType === 'text/plain' && areJsonLines(body)) {
    throw invalid(`the body is JSON lines: format=lines stores each as a record, and ${OR_RAW}`);
  }
  const problem = mediaType === 'application/json' ? problemOf(body) : undefined;
  if (problem === undefined) return;
  throw invalid(
    `a body of application/json must be one JSON value in UTF-8 without a byte order mark: ${problem}; ` +
      `format=json stores each of several values as a record, and ${OR_RAW}`,
  );
}

/** By the first two lines. */
function areJsonLines(body: Buffer): boolean {
  const start = afterSpace(body, 0);
  const end = body[start] === OPEN_BRACE ? body.indexOf(NEWLINE, start) : -1;
  return end > 0 && body[afterSpace(body, end)] === OPEN_BRACE && isJson(body.subarray(start, end));
}

function problemOf(body: Buffer): string | undefined {
  if (!isUtf8(body)) return 'invalid UTF-8';
  try {
    scanJson(body);
    return undefined;
  } catch (error) {
    if (error instanceof JsonProblem) return error.message;
    throw error;
  }
}
