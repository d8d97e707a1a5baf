/** The records of a cell. They are prepared before the clock starts. */
import { SeededRandom } from '../../src/base/random.ts';
import { recordPool } from '../../src/products/load/records.ts';
import type { Cell } from './cells.ts';

/** `recordPool` cannot make records that are much smaller. */
const POOL_RECORD_BYTES_MIN = 200;
const SMALL_RECORDS = 16_384;
const LENGTHS = 9;
const NOT_ASCII_EVERY = 10;

/** JSON of `bytes` on average. Records of one length, or all of ASCII, would take only the simplest paths. */
function textsOf(bytes: number): string[] {
  const least = bytes - (LENGTHS - 1) / 2;
  const texts = bytes >= POOL_RECORD_BYTES_MIN ? recordPool(least).map(String) : smallTexts(least);
  return texts.map((text, index) => {
    const varied = index % NOT_ASCII_EVERY === 0 ? text.replace('EUR', '€') : text;
    // Text from outside is flat, unlike the result of a concatenation.
    return String(Buffer.from(varied + ' '.repeat(index % LENGTHS)));
  });
}

function smallTexts(bytes: number): string[] {
  const random = new SeededRandom(1);
  return Array.from({ length: SMALL_RECORDS }, (_, id) =>
    JSON.stringify({ id, till: random.below(500), sum: random.below(10_000) / 100, unit: 'EUR' }).padEnd(bytes),
  );
}

/** Returns the input of each call in turn. Small calls go round all records, so they compress as large ones do. */
export function inputsOf<Item, Input>(
  { recordBytes, records }: Cell,
  itemOf: (text: string, index: number) => Item,
  inputOf: (items: Item[]) => Input,
): () => Input {
  const items = textsOf(recordBytes).map(itemOf);
  const inputs = Array.from({ length: Math.ceil(items.length / records) }, (_, call) =>
    inputOf(Array.from({ length: records }, (_item, index) => items[(call * records + index) % items.length]!)),
  );
  let calls = 0;
  return () => inputs[calls++ % inputs.length]!;
}

export function listsOf<Item>(cell: Cell, itemOf: (text: string, index: number) => Item): () => Item[] {
  return inputsOf(cell, itemOf, (items) => items);
}

export function linesOf(cell: Cell): () => Buffer {
  return inputsOf(cell, String, (lines) => Buffer.from(`${lines.join('\n')}\n`));
}
