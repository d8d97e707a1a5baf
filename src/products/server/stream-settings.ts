/** Settings of a stream in a request body, whose sizes and durations may be strings as on the command line. */
import { invalid, isPlainObject } from '../../errors/argument-checks.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { quote } from '../../errors/quote.ts';
import type { StreamConfig, StreamOptions } from '../../index.ts';
import { KEY_TIMES } from '../../internal.ts';
import { isNoLimit, readSizeLimit } from '../../units/quantities.ts';

const GROUPS = { retention: ['maxBytes', 'maxAge'], keyCompaction: KEY_TIMES } as const;

/**
 * Translates the text that only commands take. The stream checks the rest. A time that equals the `stored` one gets its
 * unit, so that it is not taken for seconds.
 */
export function settingsOf(body: Readonly<Record<string, unknown>>, stored?: StreamConfig): StreamOptions {
  if ('ifNew' in body) throw invalid('stream has no option ifNew here: the limits of a PUT apply only to a new stream');
  const options = translated(body, ['deletionDeadline'], '', stored);
  for (const [name, limits] of Object.entries(GROUPS)) {
    const group = body[name];
    if (isPlainObject(group))
      options[name] = translated(group, limits, `${name}.`, stored?.[name as keyof typeof GROUPS]);
  }
  return options;
}

function translated(
  fields: object,
  limits: readonly string[],
  prefix: string,
  stored: object = {},
): Record<string, unknown> {
  const options: Record<string, unknown> = { ...fields };
  for (const name of limits) {
    const text = options[name];
    if (typeof text === 'number' && name !== 'maxBytes' && text === Reflect.get(stored, name))
      options[name] = `${text}ms`;
    if (typeof text !== 'string') continue;
    try {
      if (isNoLimit(text)) options[name] = null;
      else if (name === 'maxBytes') options[name] = readSizeLimit(text);
      else if (text === '0') options[name] = 0;
    } catch (error) {
      if (!isMillraceError(error)) throw error;
      throw invalid(`option ${prefix}${name} cannot be ${quote(text)}: ${error.message}`);
    }
  }
  return options;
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
