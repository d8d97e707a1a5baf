/** Checks the options `where` and `contains` of a read, and turns them into the tests that a value must pass. */
import { types } from 'node:util';
import { invalid, isPlainObject, shown } from '../errors/argument-checks.ts';
import { quote } from '../errors/quote.ts';
import { hasLostDigits } from './exact-number.ts';
import { spellingsOf } from './path-spellings.ts';

/**
 * What a field is compared with. Types count, so `7` does not equal `"7"`. An integer beyond 2^53 must be a `bigint`,
 * which is compared with the digits of the stored number.
 */
export type FieldValue = string | number | bigint | boolean | null;

/**
 * What a field must meet. All the conditions that are given must hold. A bound that is a number is compared with
 * numbers, and with strings that spell one. A bound that is a string is compared with strings, as by `<`. In an array,
 * one element must lie within all the bounds. A missing field meets only `ne` and `exists: false`.
 */
export interface FieldCondition {
  /** The field equals this value or one of these. A value or a list in the place of a condition means the same. */
  readonly eq?: FieldValue | readonly FieldValue[];
  /** The opposite of `eq`: the field is missing, or neither it nor any of its elements equals any of these values. */
  readonly ne?: FieldValue | readonly FieldValue[];
  /** The field is greater than this bound. */
  readonly gt?: string | number | bigint;
  /** The field is at least this bound. */
  readonly gte?: string | number | bigint;
  /** The field is less than this bound. */
  readonly lt?: string | number | bigint;
  /** The field is at most this bound. */
  readonly lte?: string | number | bigint;
  /** Whether the field is there. It is there even if it is `null` or an empty array. */
  readonly exists?: boolean;
  /** The field is a string with this text in it, or with each of these texts. Letter case counts. */
  readonly contains?: string | readonly string[];
}

/**
 * By the path of a field, such as `user.id` or `items.0.sku`: its value, a list of the values that it may have, or a
 * condition. An array matches if one of its elements does, also on the way, as in `items.sku`.
 */
export type Where = Readonly<Record<string, FieldValue | readonly FieldValue[] | FieldCondition>>;

/** The kinds of tests, numbered as in `where.h`. All but `anywhere`, which searches a value, look at a field. */
export const KIND = { anywhere: 0, equals: 1, within: 2, contains: 3, exists: 4 } as const;
/** How a stored value compares with an operand. Each order is a bit, as in `where.h`. */
export const ORDER = { below: 1, same: 2, above: 4 } as const;

/** A test of a field is met if one of its paths leads to a value that fits the operands. */
export interface ValueTest {
  readonly kind: (typeof KIND)[keyof typeof KIND];
  /** Whether a JSON object passes if the test is not met. */
  readonly isNegated: boolean;
  readonly paths: readonly string[];
  /** An operand is a `bigint` only if it is no safe integer. */
  readonly operands: readonly FieldValue[];
  /** For the kind `within`: the orders that each operand accepts. */
  readonly orders?: readonly number[];
}

const FIELDS_MAX = 64;
const TEXTS_MAX = 64;
/** An integer of this many digits still converts to a finite number, which settles most comparisons. */
export const DIGITS_MAX = 300;
const INTEGER_END = 10n ** BigInt(DIGITS_MAX);

const BOUNDS = {
  gt: ORDER.above,
  gte: ORDER.above | ORDER.same,
  lt: ORDER.below,
  lte: ORDER.below | ORDER.same,
} as const;
/** The name of each condition, and what other query languages call it. */
const NAMES: Readonly<Record<keyof FieldCondition, RegExp>> = {
  eq: /^\$?(eq|equals?|is|in|=+)$/i,
  ne: /^\$?(ne|neq|not|nin|not_?in|!=+|<>)$/i,
  gt: /^\$?(gt|>)$/i,
  gte: /^\$?(gte|ge|>=)$/i,
  lt: /^\$?(lt|<)$/i,
  lte: /^\$?(lte|le|<=)$/i,
  exists: /^\$?exists?$/i,
  contains: /^\$?(contains?|includes|i?like|regexp?|match|~)$/i,
};
/** Every JSON object passes this test, and no other value does. */
const IS_OBJECT: ValueTest = { kind: KIND.exists, isNegated: true, paths: [], operands: [] };

/** The tests of the kind `anywhere` come first. Throws `ERR_MILLRACE_INVALID_ARGUMENT` naming a bad option. */
export function testsOf(where: unknown, contains?: unknown): ValueTest[] {
  const texts = contains === undefined ? [] : textsOf(contains, 'contains');
  const tests = texts.map((text): ValueTest => ({
    kind: KIND.anywhere,
    isNegated: false,
    paths: [],
    operands: [text],
  }));
  if (where === undefined) return tests;
  if (!isPlainObject(where)) throw invalid(`where must be a plain object of fields and values, not ${shown(where)}`);
  const entries: [string, unknown][] = Object.entries(where);
  if (entries.length > FIELDS_MAX) throw invalid(`where must not have more than ${FIELDS_MAX} fields`);
  const ofFields = entries.flatMap(([path, wanted]) => testsOfField(path, conditionOf(wanted)));
  return [...tests, ...(ofFields.length === 0 ? [IS_OBJECT] : ofFields)];
}

/** A value or a list is short for the condition `eq`. */
export function conditionOf(wanted: unknown): Readonly<Record<string, unknown>> {
  return isPlainObject(wanted) ? (wanted as Record<string, unknown>) : { eq: wanted };
}

export function listOf(value: unknown): unknown[] {
  return Array.isArray(value) ? Array.from<unknown>(value) : [value];
}

function testsOfField(path: string, condition: Readonly<Record<string, unknown>>): ValueTest[] {
  const field = `field ${quote(path)} of where`;
  const paths = spellingsOf(path, field);
  const entries = Object.entries(condition);
  if (entries.length === 0) throw invalid(`${field} must have a condition, such as { gte: 50 } or { exists: true }`);
  const tests: ValueTest[] = [];
  const bounds: FieldValue[] = [];
  const orders: number[] = [];
  for (const [name, given] of entries) {
    const subject = name === 'eq' ? field : `${name} in ${field}`;
    if (name === 'eq' || name === 'ne') {
      const operands = listOf(given).map((value) => valueOf(value, subject));
      tests.push({ kind: KIND.equals, isNegated: name === 'ne', paths, operands });
    } else if (name === 'contains') {
      for (const text of textsOf(given, subject))
        tests.push({ kind: KIND.contains, isNegated: false, paths, operands: [text] });
    } else if (name === 'exists') {
      if (typeof given !== 'boolean') throw invalid(`${subject} must be true or false, not ${shown(given)}`);
      tests.push({ kind: KIND.exists, isNegated: !given, paths, operands: [] });
    } else if (Object.hasOwn(BOUNDS, name)) {
      bounds.push(boundOf(given, subject));
      orders.push(BOUNDS[name as keyof typeof BOUNDS]);
    } else throw invalid(`${field} has the unknown condition ${quote(name)}: ${adviceFor(path, name)}`);
  }
  if (bounds.length > 0) tests.push({ kind: KIND.within, isNegated: false, paths, operands: bounds, orders });
  return tests;
}

function adviceFor(path: string, name: string): string {
  const [meant] = Object.entries(NAMES).find(([, spellings]) => spellings.test(name)) ?? [];
  if (meant !== undefined) return `write ${meant}`;
  return `use ${Object.keys(NAMES).join(', ')}, or the path ${quote(`${path}.${name}`)} for an inner field`;
}

function valueOf(value: unknown, subject: string): FieldValue {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return value;
  return numberOf(value, subject, 'a string, a finite number, a bigint, a boolean, null or a list of these');
}

function boundOf(value: unknown, subject: string): FieldValue {
  return typeof value === 'string' ? value : numberOf(value, subject, 'a string, a finite number or a bigint');
}

function numberOf(value: unknown, subject: string, expected: string): number | bigint {
  if (typeof value === 'bigint') {
    if (value >= INTEGER_END || value <= -INTEGER_END)
      throw invalid(`${subject} must not have more than ${DIGITS_MAX} digits`);
    return Number.isSafeInteger(Number(value)) ? Number(value) : value;
  }
  if (typeof value !== 'number' || !Number.isFinite(value)) {
    const advice = types.isDate(value) ? ': use getTime() or toISOString(), as the records have it' : '';
    throw invalid(`${subject} must be ${expected}, not ${shown(value)}${advice}`);
  }
  if (!hasLostDigits(value)) return value;
  throw invalid(`${subject} is beyond 2^53, where ${value} may have lost digits: give the integer as a bigint`);
}

function textsOf(given: unknown, subject: string): string[] {
  const texts = listOf(given);
  if (texts.length > TEXTS_MAX) throw invalid(`${subject} must not have more than ${TEXTS_MAX} texts`);
  return texts.map((text) => {
    if (typeof text !== 'string') throw invalid(`${subject} must be a string or a list of strings, not ${shown(text)}`);
    if (!text.isWellFormed()) throw invalid(`${subject} must not contain an unpaired surrogate`);
    return text;
  });
}

/**
 * Whether the value is a string that a record can have only as its bytes in UTF-8, or as their escapes. The replacement
 * character may stand for any bytes that are not UTF-8, and an unpaired surrogate has no bytes.
 */
export function isPlainString(value: unknown): value is string {
  return typeof value === 'string' && value.isWellFormed() && !value.includes('\ufffd');
}
