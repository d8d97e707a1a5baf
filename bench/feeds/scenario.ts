/** What the cases of the benchmark of feeds have in common. */
import { SeededRandom } from '../../src/base/random.ts';
import type * as Engine from '../../src/index.ts';
import type * as Postgres from '../../src/postgres.ts';

export const CASES = ['appends', 'catch-up', 'idle', 'projection', 'read-cost'] as const;
export const PREFIX = 'order-';

export interface Job {
  readonly name: (typeof CASES)[number];
  readonly dir: string;
  readonly streams: number;
  readonly events: number;
  readonly rounds: number;
  /** Of a shared store. */
  readonly database: Postgres.PostgresOptions | undefined;
}

/** Per second, and microseconds of all threads' CPU time for each. */
export interface Sample {
  readonly rate: number;
  readonly cpu: number;
  /** From files, for each. */
  readonly readBytes?: number;
}

/** The samples of both sides, round by round. */
export interface Comparison {
  readonly label: string;
  readonly measured: Sample[];
  readonly baseline: Sample[];
}

const random = new SeededRandom(1);
const VALUES = Array.from({ length: 65_521 }, () => {
  const id = Buffer.from(random.bytes(16)).toString('hex');
  return Buffer.from(
    JSON.stringify({ type: 'ItemAdded', id, currency: 'EUR', cents: parseInt(id.slice(-4), 16) }).padEnd(100),
  );
});

export function valueOf(event: number): Buffer {
  return VALUES[event % VALUES.length]!;
}

/** Uses the published bundle. */
export async function openStore({ dir, database }: Job, wal: Engine.WalOptions = {}): Promise<Engine.Store> {
  const load = <Entry>(name: string): Promise<Entry> =>
    import(new URL(`../../bundle/${name}.js`, import.meta.url).href) as Promise<Entry>;
  const { open } = await load<typeof Engine>('index');
  if (database === undefined) return open({ dir, wal });
  const { postgres } = await load<typeof Postgres>('postgres');
  return open({ dir, wal: false, coordinator: postgres(database) });
}

export async function openStreams(store: Engine.Store, count: number): Promise<Engine.Stream[]> {
  const streams: Engine.Stream[] = [];
  while (streams.length < count) {
    const length = Math.min(500, count - streams.length);
    streams.push(
      ...(await Promise.all(Array.from({ length }, (_, at) => store.stream(PREFIX + String(streams.length + at))))),
    );
  }
  return streams;
}

/** `work` returns how much it has done. */
export async function sample(work: () => Promise<number> | number): Promise<Sample> {
  const [start, before] = [performance.now(), process.cpuUsage()];
  const count = await work();
  const { user, system } = process.cpuUsage(before);
  return { rate: (1_000 * count) / (performance.now() - start), cpu: (user + system) / count };
}
