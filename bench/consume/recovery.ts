/** All keys fail, and then recover one after another. Answers with the CPU time for each job from then on. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Signal } from '../../src/base/signal.ts';
import { open } from '../../src/index.ts';
import { consume } from '../../src/products/consume/index.ts';
import { poolOf } from '../peers/corpora.ts';
import { answer, jobOf } from '../processes.ts';
import type { BacklogJob } from './backlog.ts';

const RECORDS = 100_000;
const { dir, keys } = jobOf<BacklogJob>();
const store = await open(dir);
const stream = await store.stream('jobs');
const values = poolOf('json', 256);
await stream.appendMany(
  Array.from({ length: RECORDS }, (_, index) => ({ key: `k${index % keys}`, value: values[index % values.length]! })),
);

const turns = Array.from({ length: keys }, () => new Signal());
let handled = 0;

async function handle({ offset }: { offset: number }, { attempt }: { attempt: number }): Promise<void> {
  if (offset < keys) {
    if (attempt === 1) throw new Error('the receiver is down');
    await turns[offset]!.wait();
  }
  handled += 1;
  if (offset + keys >= RECORDS) turns[(offset % keys) + 1]?.notify();
}

const options = { concurrency: keys + 1, untilIdle: true, failed: (): void => undefined, backoff: (): number => 0 };
const consumed = consume(stream.json(), 'worker', handle, options);
while ((await stream.lags())[0]?.waiting !== RECORDS) await sleep(100);
await store.flush();
const before = process.cpuUsage();
turns[0]!.notify();
await consumed;
await store.flush();
const { user, system } = process.cpuUsage(before);
assert.equal(handled, RECORDS);
await store.close();
await answer({ cpuMicroseconds: (user + system) / RECORDS });
