/** Measures one case once, in a process of its own, with the published bundle. */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import pg from 'pg';
import { SeededRandom } from '../../src/base/random.ts';
import type * as Engine from '../../src/index.ts';
import type * as Postgres from '../../src/postgres.ts';
import type * as S3 from '../../src/s3.ts';
import { countRoundTrips } from '../../test/support/round-trips.ts';
import { answer, jobOf } from '../processes.ts';
import { percentile } from '../statistics.ts';
import {
  type AppendCase,
  type Job,
  type Lengths,
  OTHER,
  READ_EVENTS,
  type ReadCase,
  RECORD_BYTES,
  sharedNow,
  type Site,
  type Timed,
  type Variant,
  VARIANTS,
} from './scenario.ts';
import { CHECKOUT } from '../paths.ts';

type Operation = () => Promise<unknown>;

interface Writers {
  readonly appends: readonly Operation[];
  readonly close: Operation;
}

const VALUES = 4_096;
const NOISE = Buffer.from(new SeededRandom(1).bytes(VALUES * RECORD_BYTES));
let values = 0;
const job = jobOf<Job>();
const checkout = job.checkout ?? CHECKOUT;
const trips = countRoundTrips(createRequire(join(checkout, 'package.json'))('pg') as typeof pg);

function nextValue(): Buffer {
  const start = (values++ % VALUES) * RECORD_BYTES;
  return NOISE.subarray(start, start + RECORD_BYTES);
}

async function openStore({ database, schema, bucket }: Site, variant: Variant): Promise<Engine.Store> {
  const entry = (name: string): Promise<unknown> =>
    import(pathToFileURL(join(checkout, 'dist', 'bundle', `${name}.js`)).href);
  const { open } = (await entry('index')) as typeof Engine;
  const { postgres } = (await entry('postgres')) as typeof Postgres;
  const { s3 } = (await entry('s3')) as typeof S3;
  return open({
    wal: false,
    objects: s3(bucket),
    coordinator: postgres({ ...database, schema }),
    diskless: VARIANTS[variant],
  });
}

function appendTo(stream: Engine.Stream): Operation {
  let offset = 0;
  return () => stream.append(nextValue(), { expectedOffset: offset++ });
}

async function appenders(site: Site, variant: Variant, writers: number): Promise<Writers> {
  const store = await openStore(site, variant);
  const appends: Operation[] = [];
  while (appends.length < writers) appends.push(appendTo(await store.stream(`stream-${appends.length}`)));
  return { appends, close: () => store.close() };
}

/** The primary key is the condition: of two writers at one position, one would fail. */
async function inserters({ database, schema }: Site, writers: number): Promise<Writers> {
  const clients = Array.from({ length: writers }, () => new pg.Client(database));
  for (const client of clients) await client.connect();
  await clients[0]?.query(`CREATE SCHEMA ${schema};
    CREATE TABLE ${schema}.events (stream integer, position bigint, value bytea, PRIMARY KEY (stream, position))`);
  const appends = clients.map((client, stream) => {
    let position = 0;
    return () => client.query(`INSERT INTO ${schema}.events VALUES ($1, $2, $3)`, [stream, position++, nextValue()]);
  });
  return { appends, close: () => Promise.all(clients.map((client) => client.end())) };
}

/** Repeats the operations side by side, each at least once. */
async function time(operations: readonly Operation[], duration: number): Promise<Timed> {
  const latencies: number[] = [];
  trips.count = 0;
  const from = sharedNow();
  const end = performance.now() + duration;
  await Promise.all(
    operations.map(async (operation) => {
      do {
        const begun = performance.now();
        await operation();
        latencies.push(performance.now() - begun);
      } while (performance.now() < end);
    }),
  );
  const to = sharedNow();
  const samples = Float64Array.from(latencies);
  return {
    from,
    to,
    operations: samples.length,
    p50: percentile(samples, 0.5),
    p99: percentile(samples, 0.99),
    roundTrips: trips.count,
  };
}

async function timeAppends(job: Site & AppendCase & Lengths): Promise<Timed> {
  const { contender, writers } = job;
  const { appends, close } = await (contender === 'INSERT'
    ? inserters(job, writers)
    : appenders(job, contender === OTHER ? 'inline: true' : contender, writers));
  await time(appends, job.warmUp);
  return time(appends, job.duration).finally(close);
}

async function timeRead(job: Site & ReadCase): Promise<Timed> {
  const store = await openStore(job, job.contender);
  if (job.reader === 'writer') {
    const append = appendTo(await store.stream('account'));
    for (let event = 0; event < READ_EVENTS; event += 1) await append();
  }
  const read = async (): Promise<void> => {
    let bytes = 0;
    for await (const { value } of (await store.stream('account')).read()) bytes += value?.length ?? 0;
    assert.equal(bytes, READ_EVENTS * RECORD_BYTES);
  };
  return time([read], 0).finally(() => store.close());
}

process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] = 'true';
await answer(await ('reader' in job ? timeRead(job) : timeAppends(job)));
