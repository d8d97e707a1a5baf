/** Makes transfers between the accounts of `ledger.ts`: reads both balances, then commits one conditional batch. */
import assert from 'node:assert/strict';
import type { Random } from '../../src/base/random.ts';
import { isMillraceError, type Store, type Stream, type StreamRecord } from '../../src/index.ts';
import {
  ACCOUNTS,
  CREDITED,
  type Entry,
  entryOf,
  type Fate,
  lineOf,
  OPENING_BALANCE,
  ORDERS,
  recordOf,
} from './ledger.ts';

const ORDER_COUNT = 200;

export interface Transfer {
  readonly from: string;
  readonly to: string;
  /** In each of the two accounts. */
  readonly records: number;
  /** Of each record. */
  readonly amount: number;
  readonly bytes: number;
  readonly noise: number;
  readonly order: number;
}

/** Commits a transfer. Rejects when its fate is unknown. */
export type Commit = () => Promise<Exclude<Fate, 'unknown'>>;

/** Where an account ends. */
interface Head {
  readonly stream: Stream;
  readonly nextOffset: number;
  readonly balance: number;
}

/** A `large` one takes 1.1 to 1.4 MiB, more than a block. Any other fits the smallest slot. */
export function drawTransfer(random: Random, large: boolean): Transfer {
  const pick = <T>(from: readonly T[]): T => from[random.below(from.length)] as T;
  const from = pick(ACCOUNTS);
  return {
    from,
    to: pick(ACCOUNTS.filter((name) => name !== from)),
    records: large ? 29 + random.below(8) : 1 + random.below(3),
    amount: 1 + random.below(100),
    bytes: large ? 20_000 : pick([0, 0, 700, 3_000, 6_000]),
    noise: pick([0, 30, 60, 100]),
    order: random.below(ORDER_COUNT),
  };
}

/** Reads the balances that the transfer rests on. Whoever commits to one of its accounts first makes it stale. */
export async function prepareTransfer(store: Store, name: string, transfer: Transfer): Promise<Commit> {
  const orders = await ordersOf(store);
  const [from, to] = [await headOf(store, transfer.from), await headOf(store, transfer.to)];
  const { records, order, bytes, noise } = transfer;
  const lastOffset = ({ nextOffset }: Head): number => nextOffset + records - 1;
  const entriesOf = (head: Head, other: Head, amount: number): Entry[] =>
    Array.from({ length: records }, (_, index) => {
      const [offset, balance] = [head.nextOffset + index, head.balance + amount * (index + 1)];
      const peer = [other.stream.name, lastOffset(other)] as const;
      return { transfer: name, count: 2 * records, offset, amount, balance, order, peer, bytes, noise };
    });
  const batch = store
    .batch()
    .append(from.stream, entriesOf(from, to, -transfer.amount).map(recordOf), { expectedOffset: from.nextOffset })
    .storeOffset(orders, transfer.from, order)
    .append(to.stream, entriesOf(to, from, transfer.amount).map(recordOf), { expectedOffset: to.nextOffset })
    .storeOffset(to.stream, CREDITED, lastOffset(to));
  return async () => {
    try {
      assert.deepEqual(await batch.commit(), [from.nextOffset, to.nextOffset]);
      return 'acknowledged';
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_BATCH_TOO_LARGE')) return 'refused';
      if (!isMillraceError(error, 'ERR_MILLRACE_OFFSET_CONFLICT')) throw error;
      await checkConflict(error.details, [from, to]);
      return 'refused';
    }
  };
}

/** Fills the stream if nobody has. */
async function ordersOf(store: Store): Promise<Stream> {
  const orders = await store.stream(ORDERS);
  if ((await orders.info()).durableOffset === 0) {
    const records = Array.from({ length: ORDER_COUNT }, () => '');
    await orders.appendMany(records, { expectedOffset: 0 }).catch((error: unknown) => {
      if (!isMillraceError(error, 'ERR_MILLRACE_OFFSET_CONFLICT')) throw error;
    });
  }
  assert.equal((await orders.info()).nextOffset, ORDER_COUNT, 'the orders were appended once');
  return orders;
}

/** Also checks that the rest of the latest transfer became visible with it. */
async function headOf(store: Store, account: string): Promise<Head> {
  const stream = await store.stream(account);
  let record: StreamRecord | undefined;
  for await (const newest of stream.read({ reverse: true, limit: 1 })) record = newest;
  if (record === undefined) return { stream, nextOffset: 0, balance: OPENING_BALANCE };
  const { transfer, offset, amount, balance, peer } = entryOf(lineOf(record));
  const peerStream = await store.stream(peer[0]);
  const counterpart = await peerStream.get(peer[1]);
  assert.equal(counterpart && entryOf(lineOf(counterpart)).transfer, transfer, `${transfer} is visible in part`);
  const [payee, credit] = amount > 0 ? [stream, offset] : [peerStream, peer[1]];
  assert.ok(((await payee.queryOffset(CREDITED)) ?? -1) >= credit, `${transfer} is visible without its offset`);
  return { stream, nextOffset: offset + 1, balance };
}

/** A transfer loses only to a winner, whose records can be read by then. */
async function checkConflict(details: unknown, heads: readonly Head[]): Promise<void> {
  const { stream: name, expected, actual } = details as { stream: string; expected: number; actual: number };
  const head = heads.find(({ stream }) => stream.name === name);
  assert.ok(head?.nextOffset === expected && actual > expected, `a conflict without cause: ${JSON.stringify(details)}`);
  assert.ok(await head.stream.get(actual - 1), `${name}: ${actual - 1} cannot be read after the conflict`);
}
