/** What the kernel needs of a CSV header: the JSON in front of each cell, and how to tell data from a later header. */
import { flat, textBytes } from '../base/write-text.ts';
import { type TextMemory, textMemory } from '../codec/text-memory.ts';

/** All that `trim` removes, and the letters that are not the upper case of their own lower case. */
const DOUBTFUL: readonly string[] = [
  ...Array.from('\t\n\v\f\r \u00a0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a'),
  ...Array.from('\u2028\u2029\u202f\u205f\u3000\ufeff'),
  ...Array.from('\u0130\u01c5\u01c8\u01cb\u01f2\u03f4\u1e9e\u2126\u212a\u212b'),
  ...Array.from('ᾈᾉᾊᾋᾌᾍᾎᾏᾘᾙᾚᾛᾜᾝᾞᾟᾨᾩᾪᾫᾬᾭᾮᾯᾼῌῼ'),
];
const [SPACE, ASCII] = [0x20, 0x80];

export const QUOTINGS = ['double', 'none'] as const;

/** How rows are split into cells. */
export interface Dialect {
  readonly separator: string;
  /** `none`: a quote is a character like any other. Default `double`, as in RFC 4180. */
  readonly quote?: (typeof QUOTINGS)[number] | undefined;
}

/** Files with commas and semicolons have quoting. Those with tabs or bars often come from databases, and have none. */
export function doubtsQuotes({ separator, quote }: Dialect): boolean {
  return quote === undefined && separator !== ',' && separator !== ';';
}

export interface TableShape {
  /** `undefined` for one without a name. */
  readonly columns: readonly (string | undefined)[];
  load(memory: TextMemory): void;
}

/**
 * `later`: the names by which a later header is known, in any order and case; empty if there can be none. `fields`: the
 * columns of the key, the timestamp and the stream. `undefined` for a table that the kernel cannot read.
 */
export function tableShape(
  { separator, quote }: Dialect,
  columns: readonly (string | undefined)[],
  later: readonly string[],
  fields: readonly (string | undefined)[],
): TableShape | undefined {
  const room = textMemory();
  if (room === undefined || columns.length > room.nameEnds.length) return undefined;
  const members = columns.map((name) => Buffer.from(flat(name === undefined ? '' : `,${JSON.stringify(name)}:`)));
  const names = Buffer.concat(members);
  if (names.length > room.names.length) return undefined;
  if (textBytes(separator) !== 1 || (later.length > 0 && later.length !== columns.length)) return undefined;
  if (fields.some((field) => field !== undefined && !columns.includes(field))) return undefined;
  let end = 0;
  const nameEnds = members.map(({ length }) => (end += length));
  const folded = new Set(later.map((name) => name.trim().toLowerCase()));
  // A header holds each name, so only its empty and repeated ones leave cells that can be anything else.
  const unnamed = later.length - folded.size + Number(folded.has(''));
  const initials = new Uint8Array(room.initials.length);
  for (const text of [...DOUBTFUL, ...[...folded].flatMap((name) => [name, name.toUpperCase()])]) {
    const point = text.codePointAt(0) ?? 0;
    initials[point < ASCII ? point : ASCII + (point % (initials.length - ASCII))] = 1;
  }
  const hashes = new Uint8Array(room.nameHashes.length);
  for (const name of folded) hashes[hashOf(name) % hashes.length] = 1;
  return {
    columns,
    load(memory) {
      memory.names.set(names);
      memory.nameEnds.set(nameEnds);
      memory.initials.set(initials);
      memory.nameHashes.set(hashes);
      const [hasQuoting, hasDoubts] = [Number(quote !== 'none'), Number(doubtsQuotes({ separator, quote }))];
      memory.kernel.configure_table(separator.charCodeAt(0), hasQuoting, columns.length, unnamed, hasDoubts);
    },
  };
}

/** As the kernel's `is_proof`: the same in any case, and with any space. */
function hashOf(name: string): number {
  return Buffer.from(flat(name)).reduce(
    (hash, byte) => (byte <= SPACE ? hash : (Math.imul(31, hash) + (byte | SPACE)) >>> 0),
    0,
  );
}
