/** A shared store beside OpenTelemetry's instrumentation of the `pg` that the working directory has installed. */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { context, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { PgInstrumentation, type PgInstrumentationConfig } from '@opentelemetry/instrumentation-pg';
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import type pg from 'pg';
import type * as Millrace from '../../src/index.ts';
import type * as Postgres from '../../src/postgres.ts';
import { makeStream, sampleCommit, sampleRun } from '../../src/testing/coordinator/samples.ts';
import { countRoundTrips, type RoundTrips } from '../support/round-trips.ts';

const EACH: readonly PgInstrumentationConfig[] = [
  {},
  { addSqlCommenterCommentToQueries: true },
  { enableTraceContextPropagation: true },
  { enhancedDatabaseReporting: true },
  { requireParentSpan: true },
  { ignoreConnectSpans: true },
  { requestHook: (span) => void span.setAttribute('request', 1) },
  { responseHook: (span) => void span.setAttribute('response', 1) },
  { connectionHook: (span) => void span.setAttribute('connection', 1) },
];
const ALL = { ...EACH.reduce((all, each) => ({ ...all, ...each })), requireParentSpan: false };

/** Two writers take turns, so that commits are guessed rightly and wrongly, and loaded. */
async function write({ open }: typeof Millrace, options: Millrace.OpenOptions): Promise<void> {
  const stores = [await open(options), await open(options)];
  const failures: unknown[] = [];
  for (const store of stores) store.on('flushFailed', (error) => failures.push(error));
  const streams = await Promise.all(stores.map((store) => store.stream('orders')));
  const turns = [0, 0, 0, 1, 1, 1, 0, 0];
  for (const [offset, turn] of turns.entries())
    assert.equal(await streams[turn]!.append(`order ${offset}`, { expectedOffset: offset }), offset);
  await assert.rejects(streams[0]!.append('late', { expectedOffset: 0 }), { code: 'ERR_MILLRACE_OFFSET_CONFLICT' });
  assert.ok((await stores[0]!.compact({ force: true })).jobs > 0);
  const values = [];
  for await (const { value } of streams[1]!.read()) values.push(String(value));
  assert.deepEqual([values, failures], [turns.map((_, offset) => `order ${offset}`), []]);
  assert.deepEqual((await stores[0]!.verify()).problems, []);
  for (const store of stores) await store.close();
}

/** Of a commit that is judged from memory: with its bytes elsewhere, and inline. */
async function tripsOfCommits(component: Postgres.CoordinatorComponent, trips: RoundTrips): Promise<number[]> {
  const coordinator = await component.open();
  await coordinator.enableInline();
  const runs = [sampleRun(await makeStream(coordinator, 'counted'), 0, 1)];
  const keys = [...(await coordinator.reserveObjects(2)).keys, (await coordinator.reserveInline(1)).keys[0]!];
  const counts = [];
  for (const key of keys) {
    const content = key.endsWith('.inline') ? { inline: { content: new Uint8Array(196).fill(7) } } : {};
    trips.count = 0;
    await coordinator.commitObject({ ...sampleCommit(key, runs, { relative: true }), ...content });
    counts.push(trips.count);
  }
  await coordinator.close();
  return counts.slice(1);
}

/** Tries all options together, and with `triesEach` each alone. Prints round trips, and the codes of warnings. */
export async function useTraced(
  library: typeof Millrace,
  { postgres }: typeof Postgres,
  { objects, triesEach = false, ...database }: Postgres.PostgresOptions & { objects: string; triesEach?: boolean },
): Promise<void> {
  const warnings = new Set<unknown>();
  process.on('warning', (warning) => warnings.add(Reflect.get(warning, 'code')));
  const spans = new InMemorySpanExporter();
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter: spans })] }));
  const instrumentation = new PgInstrumentation();
  const trips = countRoundTrips(createRequire(join(process.cwd(), 'app.js'))('pg') as typeof pg);
  let stores = 0;
  const nextPlace = () => {
    const schema = `${database.schema ?? 'traced'}_${stores++}`;
    return { objects: join(objects, schema), coordinator: postgres({ ...database, schema }) };
  };
  for (const config of triesEach ? [...EACH, ALL] : [ALL]) {
    instrumentation.setConfig(config);
    spans.reset();
    for (const diskless of [{ interval: 1 }, { inline: true }])
      await write(library, { ...nextPlace(), wal: false, diskless });
    const texts = spans.getFinishedSpans().map(({ attributes }) => String(attributes['db.query.text']));
    assert.equal(
      texts.some((text) => text.endsWith('COMMIT')),
      config.requireParentSpan !== true,
    );
  }
  instrumentation.setConfig({});
  const plain = await tripsOfCommits(nextPlace().coordinator, trips);
  instrumentation.setConfig(ALL);
  const propagated = await tripsOfCommits(nextPlace().coordinator, trips);
  console.log(JSON.stringify({ plain, propagated, warnings: [...warnings] }));
}
