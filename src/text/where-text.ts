/**
 * `where` as commands and queries give it. Errors are as in `src/units/quantities.ts`.
 *
 * A condition is a JSON object, or a path, an operator and a value. Text has no types, so the value `7` is both the
 * string and the number, with or without quotes. A value without quotes is refused if another query language would
 * read more into it, such as a list, a wildcard or a second condition, because it would silently find nothing. The
 * error shows both ways to write it.
 */
import { invalid } from '../errors/argument-checks.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { printable, quote } from '../errors/quote.ts';
import {
  conditionOf,
  DIGITS_MAX,
  type FieldCondition,
  type FieldValue,
  listOf,
  testsOf,
  type Where,
} from './conditions.ts';
import { hasLostDigits, integerOf } from './exact-number.ts';
import { PATH_LENGTH_MAX, plainPath, QUOTED, QUOTED_NAME, unquoted, withoutQuotedNames } from './path-spellings.ts';

/** The parts of a condition, as they are written. */
interface Parts {
  readonly path: string;
  readonly operator: string;
  readonly value: string;
}

/** What a value without quotes must not look like, and what to write instead. */
type Misreading = readonly [pattern: RegExp, advice: (path: string, operator: string) => string];

const TEXT_LENGTH_MAX = 131_072;
const SHOWN_PATH_LENGTH_MAX = 80;
const HELP =
  'use field=value, such as user.id=7, one of the operators !=, >, >=, <, <= and ~ (contains), field=[a,b] for a ' +
  'list, field=* for a field that exists, or a JSON object, such as {"level":{"gte":50}}';

/** Finds the operator, and passes over the names in quotes and the arrows of a path. */
const OPERATOR = new RegExp(String.raw`${QUOTED_NAME}|->>?|([=!]==?|[<>~]=|<>|[=!]~|=>|=<(?=[\s\d-])|[=<>~])`, 'g');
const CONDITIONS: Readonly<Record<string, keyof FieldCondition>> = {
  ...{ '=': 'eq', '==': 'eq', '===': 'eq', '!=': 'ne', '!==': 'ne', '<>': 'ne' },
  ...{ '>': 'gt', '>=': 'gte', '<': 'lt', '<=': 'lte', '~': 'contains' },
};
/** Negations, keywords, functions, pipes, open quotes and parentheses, and the first half of a foreign operator. */
const EXPRESSIONS: readonly RegExp[] = [
  /^([!|"'`]|-[a-z]|(not|NOT|where|WHERE)\s|(select|lower|upper|length|json_\w+)\()/,
  /\s(\||AND|OR)\s|\([^)]*$|[|*^$+:?]$/,
];
const ITEM = new RegExp(String.raw`(\s*(?:${QUOTED})\s*|[^,]*),`, 'gy');
const NUMBER = /^-?(0|[1-9]\d*|(?=\.))(\.\d+)?([eE][+-]?\d+)?$/;
/** A bound may also have a plus sign, leading zeros or a point at its end. */
const BOUND_NUMBER = /^[+-]?(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?$/;

const ANY_MISREADINGS: readonly Misreading[] = [
  [/^[^=?]*?[\s,;&|][\w.$]+\s*([=<>~]|!=)|\s(AND|NOT|&&)\s/, () => 'give each condition separately'],
  [/^["'`“‘]/, () => 'close the quotes at the end of the value, with the escapes of JSON inside double quotes'],
  [/^([=>~!]|<[\s\d=])/, () => 'use one of the operators =, !=, >, >=, <, <= and ~'],
  [/^\/[^/]+\/i$/, (path) => `there are no regular expressions: for a part of a string, write ${path}~text`],
  [/^-?\d+;$/, () => 'leave out the semicolon'],
];
const VALUE_MISREADINGS: readonly Misreading[] = [
  ...ANY_MISREADINGS,
  [/^\{\s*"/, (path) => `name an inner field by its path, such as ${path}.id=7`],
  [/[,|]|\sOR\s|^\S+ or \S+$/, (path, operator) => `for a list, write ${path}${operator}[a,b]`],
  [/\*|^%.*%$/, (path) => `there are no wildcards: for a part of a string, write ${path}~text`],
  [/^-?\d+\.\.\d|\sTO\s/, (path) => `for a range, give both ${path}>=1 and ${path}<=9`],
];
const ITEM_MISREADINGS: readonly Misreading[] = [
  ...VALUE_MISREADINGS,
  [/^$|^\[/, () => 'each item of a list must be a value'],
];
const BOUND_MISREADINGS: readonly Misreading[] = [
  ...ANY_MISREADINGS,
  [
    /^$|[,|*=<>]|^now\b|^(?!\d+([-:/]|\.\d+\.)\d)[-+.\d]/,
    () => 'a bound must be one number without a unit, or text such as 2026-01-31',
  ],
];
const PART_MISREADINGS: readonly Misreading[] = [
  ...ANY_MISREADINGS,
  [
    /^$|[*|]|^\^|\$$|^%.*%$|\\[bdsw.]|\.\+|\[\w-\w|\(\?|\sOR\s/,
    () => '~ takes a part of a string, and no pattern or wildcard',
  ],
];

/**
 * Adds a condition or a JSON object to the conditions `before`. All of them must hold, except that a field that is
 * given several values may have any of them.
 */
export function readWhere(text: string, before: Where = {}): Where {
  if (text.length > TEXT_LENGTH_MAX) throw invalid(`a condition must not be longer than ${TEXT_LENGTH_MAX} characters`);
  const added = text.trimStart().startsWith('{') ? parsed(text) : whereOf(partsOf(text));
  testsOf(added);
  const fields = new Map<string, [string, Record<string, unknown>]>();
  for (const [path, wanted] of [...Object.entries(before), ...Object.entries(added)]) {
    const [, condition] = fields.getOrInsert(plainPath(path), [path, {}]);
    for (const [name, given] of Object.entries(conditionOf(wanted))) {
      const had = condition[name];
      const isList = name === 'eq' || name === 'ne' || name === 'contains';
      if (!isList && had !== undefined && had !== given)
        throw invalid(`field ${quote(path)} must not have the condition ${name} twice`);
      condition[name] = isList ? ((had ?? []) as unknown[]).concat(listOf(given)) : given;
    }
  }
  const where = Object.fromEntries(fields.values());
  testsOf(where);
  return where;
}

/** Returns the JSON object that `readWhere` reads as these conditions. */
export function whereText(where: Where): string {
  return JSON.stringify(where, (_name, value: unknown) =>
    typeof value === 'bigint' ? JSON.rawJSON(String(value)) : value,
  );
}

function parsed(text: string): Where {
  try {
    return JSON.parse(text.trim(), (_name, value: unknown, context?: { readonly source: string }) =>
      typeof value === 'number' && context !== undefined ? numberOf(context.source) : value,
    ) as Where;
  } catch (error) {
    throw isMillraceError(error) ? error : invalid(HELP);
  }
}

function partsOf(text: string): Parts {
  const condition = text.trim();
  const match = condition.matchAll(OPERATOR).find(([, operator]) => operator !== undefined);
  if (match === undefined || match.index === 0) throw invalid(HELP);
  const path = condition.slice(0, match.index).trimEnd();
  if (path.length > PATH_LENGTH_MAX) throw invalid(`a path must not be longer than ${PATH_LENGTH_MAX} characters`);
  if (EXPRESSIONS.some((pattern) => pattern.test(withoutQuotedNames(path))))
    throw invalid(`${quote(path)} is no path, unless you put it in double quotes: ${HELP}`);
  return { path, operator: match[0], value: condition.slice(match.index + match[0].length).trimStart() };
}

function whereOf(parts: Parts): Where {
  const { path, operator, value } = parts;
  const name = CONDITIONS[operator];
  if (operator === '!~') throw invalid('there is no operator !~: use != to leave out whole values');
  if (name === undefined) {
    const meant = operator.includes('~') ? '~ for a part of a string, which takes no pattern' : `${operator[1]}=`;
    const advice = `there is no operator ${operator}: use ${meant}`;
    throw refusal(advice, path, operator.charAt(0), operator.slice(1) + value);
  }
  if (name === 'contains') return { [path]: { contains: textOf(parts, value, PART_MISREADINGS) } };
  if (name !== 'eq' && name !== 'ne') return { [path]: { [name]: boundOf(parts) } };
  if (value === '*') return { [path]: { exists: name === 'eq' } };
  if (!value.startsWith('[') || !value.endsWith(']'))
    return { [path]: { [name]: valuesOf(textOf(parts, value, VALUE_MISREADINGS)) } };
  const items = Array.from(`${value.slice(1, -1)},`.matchAll(ITEM), ([, item = '']) => item.trim());
  // A list is a string too, as a number is, so `thread=[main]` finds the string "[main]".
  return { [path]: { [name]: [value, ...items.flatMap((item) => valuesOf(textOf(parts, item, ITEM_MISREADINGS)))] } };
}

/** Returns what `written`, which is the condition's value or an item of its list, says. */
function textOf({ path, operator, value }: Parts, written: string, misreadings: readonly Misreading[]): string {
  const quoted = unquoted(written);
  if (quoted !== undefined) return quoted;
  const [, advice] = misreadings.find(([pattern]) => pattern.test(written)) ?? [];
  if (advice === undefined) return written;
  throw refusal(advice(shownPath(path), operator), path, operator, value);
}

function refusal(advice: string, path: string, operator: string, value: string): Error {
  return invalid(`${advice}; for this very text, write ${shownPath(path)}${operator}${quote(value)}`);
}

function shownPath(path: string): string {
  return path.length > SHOWN_PATH_LENGTH_MAX ? 'field' : printable(path);
}

function boundOf(parts: Parts): FieldValue {
  const text = unquoted(parts.value) ?? parts.value;
  return BOUND_NUMBER.test(text) ? numberOf(text) : textOf(parts, parts.value, BOUND_MISREADINGS);
}

/** Returns the string, and the number, boolean or null that it spells. */
function valuesOf(text: string): FieldValue[] {
  if (/^(true|false|null)$/i.test(text)) return [text, JSON.parse(text.toLowerCase()) as FieldValue];
  if (!NUMBER.test(text)) return [text];
  const size = Math.abs(Number(text));
  // Hexadecimal ids such as 41e0392 and 0e12 spell infinity and zero, which nobody means by them.
  const isId = size === Infinity || /^0e\d/i.test(text);
  return isId || text.length > DIGITS_MAX ? [text] : [text, numberOf(text)];
}

/** Returns a `bigint` for an integer whose digits a number would lose. */
function numberOf(text: string): number | bigint {
  const number = Number(text);
  const isLongInteger = Number.isFinite(number) && !Number.isSafeInteger(number) && /^[+-]?\d+$/.test(text);
  if (!isLongInteger && !hasLostDigits(number)) return number;
  const { integer, hasFraction } = integerOf(text);
  if (hasFraction) throw invalid('a number beyond 2^53 must be an integer: for a string, write {"field":"value"}');
  return integer;
}
