/**
 * Makes transfers in a shared store, merges and collects garbage, until it gets input. Its argument is a `TellerTask`
 * as JSON. It prints `name unknown` before each commit, and `name fate` after it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { SeededRandom } from '../../src/base/random.ts';
import { isMillraceError, open } from '../../src/index.ts';
import { postgres, type PostgresOptions } from '../../src/postgres.ts';
import type { Fate } from '../support/ledger.ts';
import { shortOrLong } from '../support/length.ts';
import { drawTransfer, prepareTransfer } from '../support/teller.ts';

export interface TellerTask {
  readonly name: string;
  readonly seed: number;
  readonly inline: boolean;
  readonly database: PostgresOptions;
  readonly objects: string;
}

/** One transfer in so many is too large to be inline. */
const LARGE_EVERY = 40;

const task = JSON.parse(process.argv[2] ?? '') as TellerTask;
const store = await open({
  wal: false,
  objects: task.objects,
  coordinator: postgres(task.database),
  diskless: { inline: task.inline, interval: 1 },
  compaction: { interval: 200, minFirstGenerationAge: 0, deleteGrace: 0, lease: 2_000, heartbeat: 500 },
});
let isWorking = true;
process.stdin.on('data', () => (isWorking = false));
// The test has died, and its database with it: closing would wait for ever.
process.stdin.on('end', () => process.exit(1));

/** Any failure but an outage ends the process, and so fails the test. */
async function repeat(work: (turn: number) => Promise<void>): Promise<void> {
  for (let turn = 0; isWorking; turn += 1) {
    try {
      await work(turn);
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE')) throw error;
      await sleep(20);
    }
  }
}

function tell(name: string, fate: Fate): Promise<unknown> {
  return new Promise((resolve) => process.stdout.write(`${name} ${fate}\n`, resolve));
}

function transfer(desk: number): Promise<void> {
  const random = new SeededRandom(task.seed + desk);
  return repeat(async (turn) => {
    const name = `${task.name}.${desk}.${turn}`;
    const commit = await prepareTransfer(store, name, drawTransfer(random, random.below(LARGE_EVERY) === 0));
    await tell(name, 'unknown');
    await tell(name, await commit());
  });
}

async function tidy(): Promise<void> {
  await sleep(500);
  // The test waits for a merge of merges, which takes long to become due.
  await store.compact({ force: shortOrLong(true, false) });
  await store.removeOrphans();
}

await Promise.all([transfer(0), transfer(1), repeat(tidy)]);
await store.close();
process.stdin.destroy();
