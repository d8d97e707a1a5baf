/** Processes transfer between accounts in a real PostgreSQL, while they are killed and the database fails over. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { open, type Store } from '../../src/index.ts';
import { postgres } from '../../src/postgres.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { ACCOUNTS, audit, type Book, checkFates, type Fate, lineOf, readBooks } from '../support/ledger.ts';
import { shortOrLong } from '../support/length.ts';
import { findPostgres } from '../support/postgres-server.ts';
import { SEED } from '../support/seed.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { startCluster } from './cluster.ts';
import { TellerProcess } from './teller-process.ts';

const programs = findPostgres();
const skip = 'missing' in programs && programs.missing;
/** By teller: processes with and without the option share a store. */
const INLINE = [true, true, false];
/** The teller that is killed at each step. */
const STEPS = shortOrLong<readonly (number | 'failover')[]>([0, 'failover'], [0, 2, 'failover', 1]);
/** Acknowledged between two steps. */
const TRANSFERS = shortOrLong(10, 30);
/** What must have happened before the failover. */
const EVIDENCE = [
  'SELECT FROM millrace.inline_objects',
  'SELECT FROM millrace.objects WHERE generation > 0',
  `SELECT FROM millrace.objects WHERE state = 'gone' AND generation > 0`,
];

/** Follows every account. The function that it returns checks what was seen. */
function follow(t: TestContext, store: Store): (books: ReadonlyMap<string, Book>) => Promise<void> {
  const stop = new AbortController();
  const seen = new Map(ACCOUNTS.map((name) => [name, [] as string[]]));
  let failure: unknown;
  const following = Array.from(seen, async ([name, lines]) => {
    const stream = await store.stream(name);
    for await (const record of stream.read({ follow: true, signal: stop.signal })) lines.push(lineOf(record));
  });
  Promise.all(following).catch((error: unknown) => (failure = error));
  atEnd(t, () => stop.abort());
  return async (books) => {
    for (const [name, lines] of seen) {
      const stored = books.get(name)?.lines ?? [];
      await until(`the follower of ${name} at its end`, async () => {
        assert.ifError(failure);
        return lines.length >= stored.length || lines.at(-1) === stored.at(-1);
      });
      assert.deepEqual(lines, stored, `the follower of ${name} saw what is stored`);
    }
  };
}

async function run(t: TestContext, bin: string, lags: boolean): Promise<void> {
  const random = new SeededRandom(SEED + Number(lags));
  const objects = temporaryDirectory();
  atEnd(t, () => objects.remove());
  const cluster = await startCluster(t, bin);
  const place = { wal: false, objects: objects.path, coordinator: postgres(cluster.options) } as const;
  const founder = await open(place);
  for (const name of ACCOUNTS) await founder.stream(name);
  await founder.close();
  const reader = await open({ ...place, readOnly: true });
  atEnd(t, () => reader.close());
  const checkFollowers = follow(t, reader);

  const fates = new Map<string, Fate>();
  let hired = 0;
  const hire = (inline: boolean): TellerProcess => {
    const task = { name: `teller-${hired++}`, seed: random.below(2 ** 30), inline };
    const teller = new TellerProcess({ ...task, database: cluster.options, objects: objects.path }, fates);
    atEnd(t, () => teller.kill());
    return teller;
  };
  const tellers = INLINE.map(hire);
  const workUntil = (what: string, check: () => Promise<boolean>): Promise<void> =>
    until(what, () => {
      for (const teller of tellers) teller.assertRunning();
      return check();
    });
  const counted = (fate: Fate): number => [...fates.values()].filter((each) => each === fate).length;
  const work = (): Promise<void> => {
    const goal = counted('acknowledged') + TRANSFERS;
    return workUntil(
      'transfers',
      async () => counted('acknowledged') >= goal && tellers.every(({ answered }) => answered > 0),
    );
  };
  for (const step of STEPS) {
    await work();
    if (step === 'failover') {
      for (const query of EVIDENCE) await workUntil(query, async () => (await cluster.count(query)) > 0);
      await cluster.failOver(lags);
    } else {
      await tellers[step]!.killInCommit(random.below(20));
      tellers[step] = hire(INLINE[step]!);
    }
  }
  await work();
  // Each must still be able to transfer. The last is slower, and seldom wins while the others run.
  for (const teller of [...tellers]) {
    const { acknowledged } = teller;
    await workUntil('a last transfer', async () => teller.acknowledged > acknowledged);
    await tellers.shift()?.finish();
  }

  const auditor = await open({ ...place, readOnly: true });
  atEnd(t, () => auditor.close());
  const books = await readBooks(auditor);
  const found = audit(books);
  checkFates(found, fates);
  await checkFollowers(books);
  assert.deepEqual((await auditor.verify()).problems, []);
  assert.ok(counted('refused') > 0, 'tellers competed');
  t.diagnostic(`seed ${SEED}: ${found.size} stored, ${counted('refused')} refused, ${counted('unknown')} in doubt`);
}

for (const lags of [false, true]) {
  const standby = lags ? 'lacks commits that wait for it' : 'is streaming';
  test(`transfers hold through kills and a failover to a standby that ${standby}`, { skip }, async (t) => {
    if ('bin' in programs) await run(t, programs.bin, lags);
  });
}
