/** A backup is one cut across streams and consumer offsets, so it holds each batch whole or not at all. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { type OpenOptions, restore, type Store } from '../../src/index.ts';
import { runCli } from '../cli/cli-process.ts';
import { collect, numbered, SMALL_WAL, StoreFolder } from '../support/test-store.ts';

const ACCOUNTS = ['a', 'b', 'c'];
const TELLERS = ['first', 'second', 'third'];
/** Transfers of each teller beside one backup. */
const ROUND = 20;
/** A slot takes about ten transfers, so that flushes fall between many of them. */
const MEMO = 'x'.repeat(3_000);

interface Entry {
  readonly teller: string;
  readonly amount: number;
  readonly memo: string;
}

/** A teller's offset counts its transfers, in a stream that they do not append to. */
async function transfer(store: Store, first: number, count: number): Promise<void> {
  const accounts = await Promise.all(ACCOUNTS.map(async (name) => (await store.stream(name)).json<Entry>()));
  const orders = await store.stream('orders');
  const work = async (teller: string, index: number): Promise<void> => {
    for (let order = first; order < first + count; order += 1) {
      const [from, to] = [accounts[(index + order) % 3]!, accounts[(index + order + 1) % 3]!];
      await store
        .batch()
        .append(from, [{ value: { teller, amount: -order - 1, memo: MEMO } }])
        .storeOffset(orders, teller, order)
        .append(to, [{ value: { teller, amount: order + 1, memo: MEMO } }])
        .commit();
    }
  };
  await Promise.all(TELLERS.map(work));
}

/** Returns how many transfers the store holds. */
async function checkWhole(store: Store): Promise<number> {
  const entries: Entry[] = [];
  for (const name of ACCOUNTS) {
    for (const { value } of await collect((await store.stream(name)).json<Entry>().read())) entries.push(value!);
  }
  for (const teller of TELLERS) {
    const count = ((await (await store.stream('orders')).queryOffset(teller)) ?? -1) + 1;
    const expected = Array.from({ length: count }, (_, order) => [-order - 1, order + 1]).flat();
    const amounts = entries.filter((entry) => entry.teller === teller).map(({ amount }) => amount);
    assert.deepEqual(amounts.sort(), expected.sort(), teller);
  }
  return entries.length / 2;
}

async function backUpEveryWay(t: TestContext, options: Partial<OpenOptions>): Promise<void> {
  const folder = new StoreFolder(t);
  const target = join(folder.parent, 'backups');
  const store = await folder.open({ ...options, compaction: false });
  const reader = await folder.open({ readOnly: true });
  const ways = [
    () => store.backup(target),
    () => reader.backup(target),
    () => runCli(['backup', folder.dir, target]).then(({ code, stderr }) => assert.equal(code, 0, stderr)),
  ];
  await (await store.stream('orders')).appendMany(numbered(ways.length * ROUND));
  for (const [index, backUp] of ways.entries()) {
    await transfer(store, index * ROUND, 1);
    await store.flush();
    const transfers = transfer(store, index * ROUND + 1, ROUND - 1);
    await Promise.all([transfers, once(store, 'flush').then(async () => await backUp())]);
  }
  for (const index of ways.keys()) {
    const dir = join(folder.parent, `restored-${index}`);
    await restore(target, { dir, backup: index + 1 });
    assert.ok((await checkWhole(await folder.open({ dir, readOnly: true }))) > index * ROUND * TELLERS.length);
  }
}

suite('backups by the writer, a read-only store and the command hold whole batches', () => {
  test('with a WAL', (t) => backUpEveryWay(t, { wal: SMALL_WAL }));
  test('without a WAL', (t) => backUpEveryWay(t, { wal: false, diskless: { slotBytes: 64 * 1024, interval: 1 } }));
});
