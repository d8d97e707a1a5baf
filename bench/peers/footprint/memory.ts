/** Programs whose peak RSS is measured. Each also runs without a store, which gives its baseline. Runs in the child. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { recordGroups, recordPool } from '../../../src/products/load/records.ts';
import type * as Millrace from '../../../src/index.ts';
import { runClosedLoop } from '../../closed-loop.ts';
import { FastClock, untilIdle } from '../../fast-clock.ts';
import { betterSqlite3 } from '../adapters/better-sqlite3.ts';
import type { Values } from '../../workload.ts';
import { HandlerServer } from '../http/server.ts';
import { startWrk, WRK } from '../http/wrk.ts';
import { messagePool, realMessages } from '../messages.ts';
import { absenceOf } from '../servers/program.ts';
import { type Handler, Service } from '../services/handlers.ts';
import { millraceService } from '../services/millrace.ts';
import type { ServiceStore } from '../services/service.ts';
import type { FootprintJob } from './job.ts';
import type { Engine } from './engines.ts';
import { peakOf } from './peak.ts';
import { programAt } from '../../paths.ts';

const STREAMS = 16;
const SMALL_BYTES = 100;
const TRICKLE_RATE = 1_000;
const RATE_PER_STORE = 20;
const CONNECTIONS = 128;
const IN_FLIGHT = 4_096;
const LARGE_BYTES = 100_000;
/** The busy writer appends a megabyte in this many milliseconds. */
const MEGABYTE_INTERVAL = 40;
/** Devices report in this many groups in each round. Merges begin in the pause between the two series of rounds. */
const DEVICE_GROUPS = 20;
const ROUND_TIME = 10_000;
const ROUNDS_BEFORE_PAUSE = 40;
const ROUNDS_AFTER_PAUSE = 10;
const PAUSE = 1_800_000;

interface Opened {
  readonly service: ServiceStore;
  /** Of millrace: its background work so far. */
  readonly work?: () => Values;
}

/** `count` is the seconds. */
export async function trickle({ engine, dir, count }: FootprintJob): Promise<Values> {
  const opened = await openService(engine, dir);
  const append = await appenderOf(opened.service, STREAMS);
  await paced([append], TRICKLE_RATE, count);
  return finish([opened]);
}

/** `count` is the streams, of which each gets a reading in every round of faked time. */
export async function devices({ engine, dir, count }: FootprintJob): Promise<Values> {
  const clock = new FastClock();
  const opened = await openService(engine, dir);
  const service = new Service(opened.service, realMessages());
  const handlers = await service.prepare('trickle', { streams: count, window: count / DEVICE_GROUPS });
  const before = process.cpuUsage();
  for (let round = 0; round < ROUNDS_BEFORE_PAUSE + ROUNDS_AFTER_PAUSE; round += 1) {
    if (round === ROUNDS_BEFORE_PAUSE) await clock.advance(PAUSE);
    for (let group = 0; group < DEVICE_GROUPS; group += 1) {
      await Promise.all(handlers.map((handler) => handler()));
      await clock.advance(ROUND_TIME / DEVICE_GROUPS);
    }
    await untilIdle();
  }
  await opened.service.flush();
  const { user, system } = process.cpuUsage(before);
  const cpu = (user + system) / service.operations;
  await service.verify();
  return { cpu, ...(await finish([opened])) };
}

/** `count` is the seconds. Not `measureHttp`, which opens a store twice to preallocate its WAL. */
export async function inbox({ engine, dir, count }: FootprintJob): Promise<Values> {
  const absence = absenceOf(WRK);
  if (absence !== undefined) throw new Error(absence);
  const server = new HandlerServer();
  const client = startWrk(await server.listen(), CONNECTIONS, count);
  const opened = await openService(engine, dir);
  const service = new Service(opened.service, realMessages());
  const handlers = await service.prepare('inbox', { streams: STREAMS, window: CONNECTIONS });
  const { requests, seconds } = await server.serve(handlers, client);
  server.close();
  return { rate: requests / seconds, ...(await finish([opened])) };
}

/** `count` is the bytes. */
export async function flood({ engine, dir, count }: FootprintJob): Promise<Values> {
  const opened = await openService(engine, dir);
  const append = await appenderOf(opened.service, 1);
  const records = Math.ceil(count / SMALL_BYTES);
  const { seconds } = await runClosedLoop({
    window: IN_FLIGHT,
    count: records,
    append: () => Promise.resolve(append()),
    timedEvery: records,
  });
  return { rate: records / seconds, ...(await finish([opened])) };
}

/** `count` is the stores. */
export async function openStores({ engine, dir, count, seconds }: FootprintJob): Promise<Values> {
  const stores: Opened[] = [];
  while (stores.length < count) stores.push(await openService(engine, join(dir, String(stores.length))));
  const pool = messagePool(SMALL_BYTES);
  const appends = await Promise.all(stores.map(({ service }) => appenderOf(service, 1, pool)));
  await paced(appends, RATE_PER_STORE * count, seconds!);
  return finish(stores);
}

/** `count` is the stores. */
export async function closedStores({ engine, dir, count, bytes }: FootprintJob): Promise<Values> {
  const records = recordGroups(recordPool(LARGE_BYTES), Math.ceil(bytes! / LARGE_BYTES))[0]!;
  for (let index = 0; index < count && engine.kind !== 'none'; index += 1) {
    const place = join(dir, String(index));
    const store = await openMillrace(engine, place);
    await (await store.stream('files')).appendMany(records);
    await store.close();
    rmSync(place, { recursive: true });
  }
  return { peak: peakOf(process.pid) };
}

/** This process is the writer, and the figure is the reader's. `count` is the megabytes that a busy one appends. */
export async function besideWriter({ step, engine, dir, count }: FootprintJob): Promise<Values> {
  const store = await openMillrace(engine, dir);
  await (await store.stream('settings')).append('rarely changes');
  await store.flush();
  const args = [programAt('peers/footprint/memory-reader.js'), engine.entry, dir, 'settings'];
  const reader = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  const ended = once(reader, 'exit');
  const lines = createInterface(reader.stdout)[Symbol.asyncIterator]();
  const read = async (): Promise<void> => {
    reader.stdin.write('\n');
    if ((await lines.next()).done === true) throw new Error('the reader ended early');
  };
  await read();
  const busy = await store.stream('busy');
  const megabyte = recordPool(1_000).slice(0, 1_000);
  for (let index = 0; index < count; index += 1) {
    await Promise.all([step === 'busy-writer' ? busy.appendMany(megabyte) : undefined, sleep(MEGABYTE_INTERVAL)]);
  }
  await store.close();
  await read();
  const peak = peakOf(reader.pid!);
  reader.stdin.end();
  await ended;
  return { peak };
}

async function openMillrace({ entry }: Engine, dir: string): Promise<Millrace.Store> {
  return ((await import(entry)) as typeof Millrace).open({ dir });
}

async function openService(engine: Engine, dir: string): Promise<Opened> {
  mkdirSync(dir, { recursive: true });
  if (engine.kind === 'none') return { service: noStore() };
  if (engine.kind !== 'millrace') return { service: await betterSqlite3.openService!(dir) };
  const store = await openMillrace(engine, dir);
  const work = (): Values => {
    const { flush, compaction } = store.stats();
    return { segments: flush!.segments, jobs: Object.values(compaction!.jobs).reduce((sum, jobs) => sum + jobs, 0) };
  };
  return { service: millraceService(store), work };
}

/** Acknowledges all appends of a turn together, as the engines do. */
function noStore(): ServiceStore {
  let turn: Promise<undefined> | undefined;
  const done = (): Promise<undefined> => (turn ??= nextTurn(undefined).finally(() => (turn = undefined)));
  return {
    create: done,
    find: done,
    append: done,
    appendIfNext: done,
    sender: () => done,
    read: () => Promise.resolve([]),
    last: done,
    flush: done,
    close: done,
  };
}

/** Each call appends a small record to one of the streams. */
async function appenderOf(store: ServiceStore, streams: number, pool = messagePool(SMALL_BYTES)): Promise<Handler> {
  return (await new Service(store, pool).prepare('inbox', { streams, window: 1 }))[0]!;
}

/** Calls the handlers in turn, `rate` times a second in all, whether or not earlier calls have ended. */
async function paced(handlers: readonly Handler[], rate: number, seconds: number): Promise<void> {
  const total = Math.ceil(rate * seconds);
  const begun = performance.now();
  let [started, ended] = [0, 0];
  const end = (): void => void (ended += 1);
  while (ended < total) {
    const due = Math.min(total, ((performance.now() - begun) * rate) / 1_000);
    // A rejection is unhandled, which fails the run.
    for (; started < due; started += 1) void handlers[started % handlers.length]!().then(end);
    await sleep(1);
  }
}

/** The work is that of the first store, without its closing flush. The peak includes that flush. */
async function finish(stores: readonly Opened[]): Promise<Values> {
  const work = stores[0]!.work?.();
  for (const { service } of stores) await service.close();
  return { peak: peakOf(process.pid), ...work };
}
