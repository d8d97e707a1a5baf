/** What `where` and `contains` select, worked out with `JSON.parse`. */
import type { FieldCondition, FieldValue, FilterOptions } from '../../src/index.ts';

/** A number of JSON with the digits that it was written with. */
class Written {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** Parses the value once, and returns what tells whether a filter selects it. Paths must be in their plain spelling. */
export function modelOf(value: Buffer | null): (filter: Pick<FilterOptions, 'where' | 'contains'>) => boolean {
  const text = String(value);
  const decoded = text.replace(/\\(u[\da-fA-F]{4}|["\\/bfnrt])/g, (escape) => JSON.parse(`"${escape}"`) as string);
  const object = objectOf(text);
  return ({ where, contains = [] }) =>
    value !== null &&
    [contains].flat().every((part) => text.includes(part) || decoded.includes(part)) &&
    (where === undefined ||
      (object !== undefined && Object.entries(where).every(([path, wanted]) => meets(object, path, wanted))));
}

function objectOf(text: string): object | undefined {
  try {
    const parsed: unknown = JSON.parse(text, (_name, value: unknown, context?: { source: string }) =>
      typeof value === 'number' ? new Written(context!.source) : value,
    );
    return isObject(parsed) ? parsed : undefined;
  } catch {
    return undefined;
  }
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Written);
}

function fieldsOf(parent: unknown, names: readonly string[]): unknown[] {
  const [first, ...rest] = names;
  if (first === undefined) return [parent];
  if (Array.isArray(parent) && !/^(0|[1-9]\d*)$/.test(first)) return parent.flatMap((each) => fieldsOf(each, names));
  if (Array.isArray(parent)) return first in parent ? fieldsOf(parent[Number(first)], rest) : [];
  if (!isObject(parent)) return [];
  return names.flatMap((_, index) => {
    const name = names.slice(0, index + 1).join('.');
    return Object.hasOwn(parent, name) ? fieldsOf(Reflect.get(parent, name), names.slice(index + 1)) : [];
  });
}

function meets(object: object, path: string, wanted: unknown): boolean {
  const condition = (isObject(wanted) ? wanted : { eq: wanted }) as FieldCondition;
  const { eq, ne, gt, gte, lt, lte, exists, contains = [] } = condition;
  const fields = fieldsOf(object, path.split('.'));
  const values = fields.flat(32);
  const has = (list: FieldValue | readonly FieldValue[]) =>
    [list]
      .flat()
      .some((one) => values.some((value) => (value instanceof Written ? signOf(value, one) === 0 : value === one)));
  const isWithin = (value: unknown) =>
    (gt === undefined || signOf(value, gt) > 0) &&
    (gte === undefined || signOf(value, gte) >= 0) &&
    (lt === undefined || signOf(value, lt) < 0) &&
    (lte === undefined || signOf(value, lte) <= 0);
  return (
    (eq === undefined || has(eq)) &&
    (ne === undefined || !has(ne)) &&
    ((gt ?? gte ?? lt ?? lte) === undefined || values.some(isWithin)) &&
    (exists === undefined || exists === fields.length > 0) &&
    [contains].flat().every((part) => values.some((value) => typeof value === 'string' && value.includes(part)))
  );
}

/** Returns `NaN` if the two cannot be compared. */
function signOf(value: unknown, other: FieldValue): number {
  const sign = <T>(left: T, right: T) => (left < right ? -1 : Number(left > right));
  if (typeof other === 'string') return typeof value === 'string' ? sign(value, other) : NaN;
  const text = value instanceof Written ? value.text : typeof value === 'string' ? value : '';
  const [, whole, fraction = '', exponent = '0'] = /^(-?\d+)(?:\.(\d+))?(?:e([+-]?\d+))?$/i.exec(text) ?? [];
  if (whole === undefined || other === null || typeof other === 'boolean') return NaN;
  if (typeof other === 'number' || Number.isSafeInteger(Number(other))) return sign(Number(text), Number(other));
  const power = Math.max(-2_000, Math.min(2_000, Number(exponent) - fraction.length));
  return sign(BigInt(whole + fraction) * 10n ** BigInt(Math.max(0, power)), other * 10n ** BigInt(Math.max(0, -power)));
}
