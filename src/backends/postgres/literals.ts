/**
 * Puts values into a statement, so that it travels as one message. With parameters it would take several, and the
 * server stops its idle timeout at the first: a client that froze between them would keep its locks for ever.
 */
import { types } from 'node:util';
import { assert } from '../../base/assert.ts';

/** Like parameters, the literals have no type until the statement gives them one. */
export function withValues(text: string, values: readonly unknown[]): string {
  return text.replace(/\$(\d+)/g, (_, number: string) => {
    assert(Number(number) <= values.length, 'every parameter has a value');
    return literalOf(values[Number(number) - 1]);
  });
}

/** An escape string means the same whatever `standard_conforming_strings` is. The server refuses U+0000 itself. */
export function literalOf(value: unknown): string {
  if (value === null || value === undefined) return 'NULL';
  if (typeof value === 'number') return `'${value}'`;
  return `E'${textOf(value).replaceAll('\\', '\\\\').replaceAll("'", "''").replaceAll('\0', '\\000')}'`;
}

/** What the server's input function takes. */
export function textOf(value: unknown): string {
  if (typeof value === 'string') return value;
  if (typeof value === 'number' || typeof value === 'boolean') return String(value);
  if (types.isUint8Array(value)) return `\\x${Buffer.from(value).toString('hex')}`;
  assert(Array.isArray(value), 'a value is text, a number, a flag, bytes or a list');
  return `{${(value.every(isNumber) ? value : value.map(elementOf)).join(',')}}`;
}

function isNumber(value: unknown): boolean {
  return typeof value === 'number';
}

function elementOf(value: unknown): string | number | boolean {
  if (typeof value === 'number' || typeof value === 'boolean') return value;
  return value === null || value === undefined ? 'NULL' : `"${textOf(value).replace(/["\\]/g, '\\$&')}"`;
}
