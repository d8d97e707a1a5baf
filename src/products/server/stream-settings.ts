/** Settings of a stream in a request body, whose sizes and durations may be strings as on the command line. */
import { invalid, isPlainObject } from '../../errors/argument-checks.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { quote } from '../../errors/quote.ts';
import type { StreamConfig, StreamOptions } from '../../index.ts';
import { KEY_TIMES } from '../../internal.ts';
import { DURATION_UNITS, isNoLimit, readDuration, readSizeLimit } from '../../units/quantities.ts';

type Readers = Readonly<Record<string, (value: string | number) => number>>;

const { s: SECOND, h: HOUR, d: DAY } = DURATION_UNITS;

const LIMITS: Readers = { deletionDeadline: durationOf };
const GROUPS: Readonly<Record<'retention' | 'keyCompaction', Readers>> = {
  retention: { maxBytes: (value) => readSizeLimit(String(value)), maxAge: durationOf },
  keyCompaction: Object.fromEntries(KEY_TIMES.map((name) => [name, durationOf])),
};

/** Only the units are checked here: the stream checks the rest. A number that is `inForce` needs no unit. */
export function settingsOf(body: Readonly<Record<string, unknown>>, inForce: StreamConfig | undefined): StreamOptions {
  if ('ifNew' in body) throw invalid('stream has no option ifNew here: the limits of a PUT apply only to a new stream');
  const options = withNumbers(body, LIMITS, '', inForce);
  for (const name of ['retention', 'keyCompaction'] as const) {
    const group = body[name];
    if (isPlainObject(group)) options[name] = withNumbers(group, GROUPS[name], `${name}.`, inForce?.[name]);
  }
  return options;
}

function withNumbers(fields: object, readers: Readers, prefix: string, inForce: object = {}): Record<string, unknown> {
  const options: Record<string, unknown> = { ...fields };
  for (const [name, read] of Object.entries(readers)) {
    const value = options[name];
    if ((typeof value !== 'string' && typeof value !== 'number') || value === Reflect.get(inForce, name)) continue;
    try {
      options[name] = isNoLimit(String(value)) ? null : read(value);
    } catch (error) {
      if (!isMillraceError(error)) throw error;
      throw invalid(`option ${prefix}${name} cannot be ${quote(String(value))}: ${error.message}`);
    }
  }
  return options;
}

/** A number is milliseconds, as in responses. One that a client could as well mean as seconds or days is refused. */
function durationOf(value: string | number): number {
  if (typeof value === 'string') return readDuration(value, 0);
  if (!Number.isSafeInteger(value) || value < 0) return value;
  const isWholeDaysInSeconds = value % (DAY / SECOND) === 0;
  if (value % HOUR === 0 || (!isWholeDaysInSeconds && (value % SECOND === 0 || value >= DAY))) return value;
  throw invalid(`write the unit, as in "${value}ms", "${value}s" or "${value}d"`);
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
