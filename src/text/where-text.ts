/** `where` as commands and queries give it. Errors are as in `src/units/quantities.ts`. */
import { invalid } from '../errors/argument-checks.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { conditionsOf, type FieldValue, type Where } from './content-filter.ts';

const HELP = 'use field=value, such as user.id=7, or a JSON object, such as {"city":["Oslo","Bern"]}';
const LITERAL = /^(true|false|null|-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?)$/;

/** Adds `field=value` or a JSON object to the conditions `before`. A field named again may have either value. */
export function readWhere(text: string, before: Where = {}): Where {
  const fields = new Map(conditionsOf(before));
  for (const [path, values] of conditionsOf(text.trimStart().startsWith('{') ? parsed(text) : pairOf(text)))
    fields.set(path, [...(fields.get(path) ?? []), ...values]);
  return Object.fromEntries(conditionsOf(Object.fromEntries(fields)));
}

/** Text has no types, so `7` is both the string and the number. */
function pairOf(text: string): Where {
  const [, path, value = ''] = /^([^=]*[^=!<>\s])=(?!=)(.*)$/s.exec(text) ?? [];
  if (path === undefined) throw invalid(HELP);
  return { [path]: LITERAL.test(value) ? [value, parsed(value) as FieldValue] : value };
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text, (_name, value: unknown) => {
      if (typeof value !== 'number' || Math.abs(value) <= Number.MAX_SAFE_INTEGER) return value;
      throw invalid('a number beyond 2^53 would match its neighbours too: for a string, write {"field":"value"}');
    });
  } catch (error) {
    throw isMillraceError(error) ? error : invalid(HELP);
  }
}
