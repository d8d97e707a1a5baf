/** Settings of a stream in a request body, whose sizes and durations may be strings as on the command line. */
import { invalid, isPlainObject } from '../../errors/argument-checks.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { quote } from '../../errors/quote.ts';
import type { StreamOptions } from '../../index.ts';
import { KEY_TIMES } from '../../internal.ts';
import { DURATION_UNITS, isNoLimit, readDuration, readSizeLimit } from '../../units/quantities.ts';

type Readers = Readonly<Record<string, (value: string | number) => number>>;

const { s: SECOND, m: MINUTE, d: DAY } = DURATION_UNITS;

const LIMITS: Readers = { deletionDeadline: durationOf };
const GROUPS: Readonly<Record<'retention' | 'keyCompaction', Readers>> = {
  retention: { maxBytes: (value) => (typeof value === 'string' ? readSizeLimit(value) : value), maxAge: durationOf },
  keyCompaction: Object.fromEntries(KEY_TIMES.map((name) => [name, durationOf])),
};

/** Only the units are checked here: the stream checks the rest. */
export function settingsOf(body: Readonly<Record<string, unknown>>): StreamOptions {
  if ('ifNew' in body) throw invalid('stream has no option ifNew here: the limits of a PUT apply only to a new stream');
  const options = withNumbers(body, LIMITS, '');
  for (const name of ['retention', 'keyCompaction'] as const) {
    const group = body[name];
    if (isPlainObject(group)) options[name] = withNumbers(group, GROUPS[name], `${name}.`);
  }
  return options;
}

function withNumbers(fields: object, readers: Readers, prefix: string): Record<string, unknown> {
  const options: Record<string, unknown> = { ...fields };
  for (const [name, read] of Object.entries(readers)) {
    const value = options[name];
    if (typeof value !== 'string' && typeof value !== 'number') continue;
    try {
      options[name] = isNoLimit(String(value)) ? null : read(value);
    } catch (error) {
      if (!isMillraceError(error)) throw error;
      throw invalid(`option ${prefix}${name} cannot be ${quote(String(value))}: ${error.message}`);
    }
  }
  return options;
}

/** A number is milliseconds, as in responses. Whole days in seconds are refused, unless they are whole minutes too. */
function durationOf(value: string | number): number {
  if (typeof value === 'string') return readDuration(value, 0);
  if (value % (DAY / SECOND) !== 0 || value % MINUTE === 0) return value;
  throw invalid(`write the unit, as in "${value}ms" or "${value}s"`);
}

/** `target` with a JSON merge patch (RFC 7396) applied. */
export function patched(target: unknown, patch: object): object {
  const fields = new Map<string, unknown>(Object.entries(isPlainObject(target) ? target : {}));
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) fields.delete(name);
    else fields.set(name, isPlainObject(value) ? patched(fields.get(name), value) : value);
  }
  return Object.fromEntries(fields);
}
