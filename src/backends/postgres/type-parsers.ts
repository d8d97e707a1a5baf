/** How results are read. The driver's own parsers are global, and the application may have replaced any of them. */
import { assert } from '../../base/assert.ts';
import { flat } from '../../base/write-text.ts';

type Parser = (text: string) => unknown;

const OID = { bool: 16, bytea: 17, int8: 20, int4: 23, json: 114, int8Array: 1016, jsonb: 3802 } as const;

const PARSERS: Readonly<Record<number, Parser>> = {
  [OID.bool]: (text) => text === 't',
  [OID.bytea]: parseBytes,
  [OID.int8]: parseInteger,
  [OID.int4]: parseInteger,
  [OID.json]: JSON.parse,
  [OID.int8Array]: (text) => (text === '{}' ? [] : text.slice(1, -1).split(',').map(parseInteger)),
  [OID.jsonb]: JSON.parse,
};

/** Results always come as text, and those of other types stay text. */
export function getTypeParser(oid: number): Parser {
  return PARSERS[oid] ?? String;
}

/** Every integer of the schema is one that millrace counts with. */
function parseInteger(text: string): number {
  const value = Number(text);
  assert(Number.isSafeInteger(value), 'integers of the schema are exact as numbers');
  return value;
}

/** In either form of the server's `bytea_output`. */
function parseBytes(text: string): Buffer {
  if (text.startsWith('\\x')) return Buffer.from(flat(text.slice(2)), 'hex');
  const plain = text.replace(/\\(\\|[0-7]{3})/g, (_, escaped: string) => {
    return escaped === '\\' ? escaped : String.fromCharCode(Number.parseInt(escaped, 8));
  });
  return Buffer.from(flat(plain), 'latin1');
}
