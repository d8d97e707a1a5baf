/**
 * Accounts whose entries describe themselves, so that a store alone shows whether every transfer is whole. The crash
 * and kill suites share them; `teller.ts` makes the transfers.
 */
import assert from 'node:assert/strict';
import { SeededRandom } from '../../src/base/random.ts';
import type { Store, StreamRecord } from '../../src/index.ts';

export const ACCOUNTS: readonly string[] = ['account-0', 'account-1', 'account-2', 'account-3', 'account-4'];
export const OPENING_BALANCE = 1_000;
/** No transfer appends to it. Each paying account is one of its consumers. */
export const ORDERS = 'orders';
/** The consumer of an account that is at its latest credit: a record of the batch that stores the offset. */
export const CREDITED = 'credited';

const NOISE: string = Buffer.from(new SeededRandom(1).bytes(192 * 1024)).toString('base64');

/** One record of a transfer. */
export interface Entry {
  readonly transfer: string;
  /** Records of the transfer, in both accounts. */
  readonly count: number;
  /** Where the teller expected it. */
  readonly offset: number;
  /** Negative in the paying account. */
  readonly amount: number;
  readonly balance: number;
  /** The offset in `ORDERS` that the transfer stores. */
  readonly order: number;
  /** The other account, and the transfer's last offset in it. */
  readonly peer: readonly [string, number];
  /** Of its padding, and the share that does not compress, in hundredths. */
  readonly bytes: number;
  readonly noise: number;
}

/** What a store holds of one stream of the ledger. */
export interface Book {
  /** Entries as JSON, by offset. */
  readonly lines: readonly string[];
  /** By consumer. */
  readonly offsets: ReadonlyMap<string, number>;
}

/** What a teller knew of a transfer at the crash. */
export type Fate = 'acknowledged' | 'refused' | 'unknown';

export function isLedger(name: string): boolean {
  return name === ORDERS || ACCOUNTS.includes(name);
}

export function consumersOf(name: string): readonly string[] {
  return name === ORDERS ? ACCOUNTS : [CREDITED];
}

/** Two in three have headers, so that frames hold both kinds. */
export function recordOf(entry: Entry): { value: string; headers: [string, string | null][] } {
  const { transfer, offset, order, bytes, noise } = entry;
  const noisy = Math.floor((bytes * noise) / 100);
  const from = (offset * 70_001 + order * 4_099) % (NOISE.length - noisy);
  const value = `${JSON.stringify(entry)}\n${NOISE.slice(from, from + noisy).padEnd(bytes, 'x')}`;
  return {
    value,
    headers:
      offset % 3 === 0
        ? []
        : [
            ['transfer', transfer],
            ['retry', null],
          ],
  };
}

/** The entry of a record as JSON. Throws when the record is not exactly what `recordOf` made for its offset. */
export function lineOf({ offset, value, headers }: StreamRecord): string {
  assert.ok(value !== null);
  const line = value.toString('utf8', 0, value.indexOf('\n'));
  const entry = entryOf(line);
  assert.equal(offset, entry.offset, `${line} lies at ${offset}`);
  const written = recordOf(entry);
  assert.ok(value.toString() === written.value, `${line} has changed`);
  assert.deepEqual(
    headers.map(([name, bytes]) => [name, bytes?.toString() ?? null]),
    written.headers,
  );
  return line;
}

export function entryOf(line: string): Entry {
  return JSON.parse(line) as Entry;
}

/** Nobody may transfer meanwhile. */
export async function readBooks(store: Store): Promise<Map<string, Book>> {
  const books = new Map<string, Book>();
  for (const { name } of await store.streams()) {
    if (!isLedger(name)) continue;
    const stream = await store.stream(name);
    const lines: string[] = [];
    if (name !== ORDERS) for await (const record of stream.read()) lines.push(lineOf(record));
    const offsets = new Map<string, number>();
    for (const consumer of consumersOf(name)) {
      const offset = await stream.queryOffset(consumer);
      if (offset !== undefined) offsets.set(consumer, offset);
    }
    books.set(name, { lines, offsets });
  }
  return books;
}

/** Checks the total, each balance, the stored offsets, and that transfers are whole. Returns their names. */
export function audit(books: ReadonlyMap<string, Book>): Set<string> {
  const accounts = ACCOUNTS.map((name) => ({ name, entries: books.get(name)?.lines.map(entryOf) ?? [] }));
  const total = accounts.reduce((sum, { entries }) => sum + (entries.at(-1)?.balance ?? OPENING_BALANCE), 0);
  assert.equal(total, ACCOUNTS.length * OPENING_BALANCE, 'the accounts keep their total');
  const missing = new Map<string, number>();
  for (const { name, entries } of accounts) {
    entries.forEach(({ transfer, count, offset, amount, balance }, index) => {
      assert.equal(offset, index, `${name}: offsets are dense`);
      const before = entries[index - 1]?.balance ?? OPENING_BALANCE;
      assert.equal(balance, before + amount, `${name}: ${transfer} was made from another balance`);
      missing.set(transfer, (missing.get(transfer) ?? count) - 1);
    });
    const debit = entries.findLast(({ amount }) => amount < 0);
    const credit = entries.findLast(({ amount }) => amount > 0);
    assert.equal(books.get(ORDERS)?.offsets.get(name), debit?.order, `${name}: the offset of its last debit's order`);
    assert.equal(books.get(name)?.offsets.get(CREDITED), credit?.offset, `${name}: the offset of its last credit`);
  }
  for (const [transfer, count] of missing) assert.equal(count, 0, `${transfer} lacks ${count} records`);
  return new Set(missing.keys());
}

/** Holds the transfers that are there against all that were asked for. */
export function checkFates(found: ReadonlySet<string>, fates: ReadonlyMap<string, Fate>): void {
  for (const transfer of found) assert.ok(fates.has(transfer), `${transfer} is there, and nobody asked for it`);
  for (const [transfer, fate] of fates) {
    if (fate === 'acknowledged') assert.ok(found.has(transfer), `${transfer} was acknowledged and is gone`);
    if (fate === 'refused') assert.ok(!found.has(transfer), `${transfer} was refused and is there`);
  }
}
