/** The programs in `examples` run as they are: they lie in the package, and so find it by its name. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { ROOT } from '../docs/snippets.ts';
import { run } from '../support/child-processes.ts';
import { collect, StoreFolder } from '../support/test-store.ts';

function node(program: string, ...args: string[]): Promise<string> {
  return run(process.execPath, [join(ROOT, program), ...args]);
}

test('the aggregate never overdraws its account, and a second run goes on from the snapshot', async (t) => {
  const folder = new StoreFolder(t);
  const program = (): Promise<string> => node('examples/aggregate.js', folder.dir);
  assert.equal(
    await program(),
    '12 of 20 withdrawals accepted, balance 4, 3 events replayed\nall accounts: 150 deposited, 96 withdrawn\n',
  );
  assert.equal(
    await program(),
    '13 of 20 withdrawals accepted, balance 0, 7 events replayed\nall accounts: 300 deposited, 200 withdrawn\n',
  );
  const account = await (await folder.open({ readOnly: true })).stream('account-1');
  const records = await collect(account.json().read());
  const snapshots = records.filter(({ headers }) => new Map(headers).get('type') === 'Snapshot');
  assert.deepEqual(
    snapshots.map(({ offset, value }) => [offset, value]),
    [
      [10, { balance: 28 }],
      [21, { balance: 56 }],
    ],
  );
});

test('the aggregate goes on after a trim up to its snapshot, and reports a history that is gone', async (t) => {
  const folder = new StoreFolder(t);
  const program = (): Promise<string> => node('examples/aggregate.js', folder.dir);
  const trim = async (beforeOffset: number): Promise<void> => {
    const store = await folder.open();
    await (await store.stream('account-1')).trim(beforeOffset);
    await store.close();
  };
  await program();
  await trim(10);
  assert.equal(
    await program(),
    '13 of 20 withdrawals accepted, balance 0, 7 events replayed\nall accounts: 300 deposited, 200 withdrawn\n',
  );
  for (const beforeOffset of [22, 29]) {
    await trim(beforeOffset);
    await assert.rejects(program(), /the balance is unknown/);
  }
});
