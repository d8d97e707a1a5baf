/** Settings of a stream in a request body, whose sizes and durations may be strings as on the command line. */
import { invalid } from '../../errors/argument-checks.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { quote } from '../../errors/quote.ts';
import type { StreamOptions } from '../../index.ts';
import { KEY_TIMES } from '../../internal.ts';
import { bareDurationWarning, bareSizeWarning, isNoLimit, readDuration, readSize } from '../../units/quantities.ts';

export interface Settings {
  /** Not checked yet: the stream does that. */
  readonly options: StreamOptions;
  readonly warnings: readonly string[];
}

const SIZE = { read: readSize, judge: bareSizeWarning };
const DURATION = { read: readDuration, judge: bareDurationWarning };

export function settingsOf(body: Readonly<Record<string, unknown>>): Settings {
  if ('ifNew' in body) throw invalid('stream has no option ifNew here: send PUT with If-None-Match: *');
  const warnings: string[] = [];
  const limit = (name: string, value: unknown, { read, judge }: typeof SIZE, none?: null): unknown => {
    if (typeof value !== 'string' && typeof value !== 'number') return value;
    const text = String(value);
    if (isNoLimit(text)) return none;
    const warning = judge(name, text);
    if (warning !== undefined) warnings.push(warning);
    try {
      return typeof value === 'number' ? value : read(text);
    } catch (error) {
      throw isMillraceError(error) ? invalid(`option ${name} cannot be ${quote(text)}: ${error.message}`) : error;
    }
  };
  const options = { ...body };
  if (isObject(body.retention)) {
    options.retention = {
      ...body.retention,
      maxBytes: limit('retention.maxBytes', body.retention.maxBytes, SIZE),
      maxAge: limit('retention.maxAge', body.retention.maxAge, DURATION),
    };
  }
  if (isObject(body.keyCompaction)) {
    const times = { ...body.keyCompaction };
    for (const name of KEY_TIMES) times[name] = limit(`keyCompaction.${name}`, times[name], DURATION);
    options.keyCompaction = times;
  }
  options.deletionDeadline = limit('deletionDeadline', body.deletionDeadline, DURATION, null);
  return { options, warnings };
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
