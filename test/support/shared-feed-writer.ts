/**
 * A process that writes to a shared store in every way, in rounds of four values. Each line of its input says up to
 * which round. It prints each acknowledged value.
 */
import { createInterface } from 'node:readline';
import { isMillraceError, open } from '../../src/index.ts';
import { postgres, type PostgresOptions } from '../../src/postgres.ts';

/** Its argument, as JSON. */
export interface FeedWriterTask {
  readonly name: string;
  readonly inline: boolean;
  readonly database: PostgresOptions;
  readonly objects: string;
}

async function* rounds(): AsyncGenerator<number> {
  let round = 0;
  for await (const line of createInterface(process.stdin)) while (round < Number(line)) yield round++;
}

async function main({ name, inline, database, objects }: FeedWriterTask): Promise<void> {
  const diskless = { inline, interval: 5, slotBytes: 64 * 1024 };
  const store = await open({ wal: false, diskless, objects, coordinator: postgres(database), compaction: false });
  const [one, two, outside] = [await store.stream('in-1'), await store.stream('in-2'), await store.stream('outside')];
  const publisher = two.publisher(name);
  const expectConflict = (error: unknown): void => {
    if (!isMillraceError(error, 'ERR_MILLRACE_OFFSET_CONFLICT')) throw error;
  };
  const ways: Record<string, (value: string, round: number) => Promise<unknown>> = {
    plain: (value) => one.append(value),
    fresh: async (value, round) => (await store.stream(`in-${name}-${round >> 2}`)).append(value),
    batch: (value) => store.batch().append(two, [value]).append(outside, [value]).commit(),
    publisher: (value, round) => Promise.all([publisher.append(round, value), publisher.append(round, 'refused')]),
  };
  for await (const round of rounds()) {
    const refused = store
      .batch()
      .append(one, ['refused'])
      .append(two, ['refused'], { expectedOffset: 2 ** 40 });
    const writes = Object.entries(ways).map(async ([way, write]) => {
      const value = `${name} ${round} ${way}`;
      await write(value, round);
      process.stdout.write(`${value}\n`);
    });
    await Promise.all([...writes, refused.commit().catch(expectConflict)]);
  }
}

if (process.argv[2] !== undefined) await main(JSON.parse(process.argv[2]) as FeedWriterTask);
