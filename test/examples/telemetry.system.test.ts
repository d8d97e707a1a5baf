import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { SeededRandom } from '../../src/base/random.ts';
import { open, restore } from '../../src/index.ts';
import { until } from '../support/child-processes.ts';
import { StoreFolder } from '../support/test-store.ts';
import { type Service, startExample } from './service.ts';

const MINUTE = 60_000;
const DAY = 24 * 60 * MINUTE;
/** The readings cross midnight. */
const START = (Math.floor(Date.now() / DAY) - 1) * DAY - 45 * MINUTE;

interface Reading {
  readonly time: number;
  readonly celsius: number;
  readonly door: string;
}

const startService = (t: TestContext, dir: string): Promise<Service> => startExample(t, 'telemetry', dir);

/** Some readings are late, so that a minute is in several commits. */
function readingsOf(random: SeededRandom): Reading[] {
  return Array.from({ length: 1_200 }, (_, index) => ({
    time: START + index * 5_000 + random.below(10 * MINUTE),
    celsius: random.below(200),
    door: random.below(10) === 0 ? 'open' : 'shut',
  }));
}

function minutesOf(readings: readonly Reading[]) {
  return [...Map.groupBy(readings, ({ time }) => time - (time % MINUTE))]
    .map(([time, all]) => ({ time, count: all.length, sum: all.reduce((sum, { celsius }) => sum + celsius, 0) }))
    .sort((left, right) => left.time - right.time);
}

function rolledUp(service: Service): Promise<unknown> {
  return until('the rollup', async () => isDeepStrictEqual((await service.ask('/lag')).lines, [{ lag: 0 }]));
}

async function assertExact(service: Service, devices: ReadonlyMap<string, Reading[]>): Promise<void> {
  await rolledUp(service);
  const since = START + 20 * MINUTE;
  const end = START + 70 * MINUTE;
  const range = `since=${new Date(since).toISOString()}&until=${new Date(end).toISOString()}`;
  const isInRange = ({ time }: { time: number }) => time >= since && time < end;
  for (const [device, readings] of devices) {
    const get = async (path: string) => (await service.ask(`/devices/${device}/${path}`)).lines;
    const opened = readings.filter(({ door }) => door === 'open');
    assert.deepEqual(await get('readings'), readings);
    assert.deepEqual(await get(`readings?door=open&${range}`), opened.filter(isInRange));
    const matching = readings.filter(({ celsius }) => celsius === readings[0]?.celsius);
    assert.deepEqual(await get(`readings?celsius=${readings[0]?.celsius}`), matching);
    assert.deepEqual(await get('minutes'), minutesOf(readings));
    assert.deepEqual(await get(`minutes?${range}`), minutesOf(readings).filter(isInRange));
  }
}

test('the telemetry service is exact after kills, a backup and a restore', async (t) => {
  const random = new SeededRandom(1);
  const devices = new Map(['a', 'b', 'c', 'd'].map((device) => [device, readingsOf(random)]));
  const acknowledged = new Map<string, number>();
  /** A retry overlaps what was sent before. The service is killed once a device has passed `killAt`. */
  const send = async (service: Service, killAt = Infinity): Promise<void> => {
    let killed: Promise<unknown> | undefined;
    const sending = [...devices].map(async ([device, readings]) => {
      for (let next = acknowledged.get(device) ?? 0; next < readings.length; acknowledged.set(device, next)) {
        const sequence = Math.max(0, next - random.below(5));
        next += 1 + random.below(30);
        const lines = readings.slice(sequence, next).map((reading) => JSON.stringify(reading));
        const answer = service.ask(`/devices/${device}/readings?sequence=${sequence}`, lines.join('\n'));
        if (next > killAt) killed ??= service.end('SIGKILL');
        const { status } = await answer.catch((error: unknown) => {
          if (killed === undefined) throw error;
          return { status: undefined };
        });
        if (status === undefined) return;
        assert.equal(status, 200);
      }
    });
    await Promise.all(sending);
    await killed;
  };
  const { dir } = new StoreFolder(t);
  const target = new StoreFolder(t).dir;
  for (const killAt of [300, 600]) await send(await startService(t, dir), killAt);

  // The backup is of a killed store, whose rollup may be behind its readings.
  const backedUp = new Map(acknowledged);
  {
    await using store = await open(dir, { readOnly: true });
    await store.backup(target);
  }
  await send(await startService(t, dir), 900);
  const original = await startService(t, dir);
  await send(original);
  await assertExact(original, devices);
  assert.deepEqual(await original.end('SIGTERM'), [[0, null], '']);

  const copy = new StoreFolder(t).dir;
  await restore(target, copy);
  for (const [device, next] of backedUp) acknowledged.set(device, next);
  const restored = await startService(t, copy);
  await send(restored);
  await assertExact(restored, devices);
});

test('the telemetry service refuses bad requests, and its rollup passes readings without a number', async (t) => {
  const service = await startService(t, new StoreFolder(t).dir);
  const path = '/devices/oven/readings';
  const good = JSON.stringify({ time: START, celsius: 20 });
  for (const [status, query, body] of [
    [400, '', good],
    [400, '?sequence=-1', good],
    [400, `?sequence=${2 ** 60}`, good],
    [400, '?sequence=0', `${good}\n{"celsius":20}`],
    [400, '?sequence=0', `${good}\n{"time":${START},"celsius":`],
    [400, '?since=yesterday', undefined],
    [404, '/more', undefined],
  ] as const) {
    assert.equal((await service.ask(path + query, body)).status, status, `${query} ${body}`);
  }
  const body = `${good}\n\n{"time":${START},"celsius":"hot"}\n{"time":${START}}\n`;
  assert.deepEqual((await service.ask(`${path}?sequence=0`, body)).lines, [{ records: 3, duplicates: 0 }]);
  assert.deepEqual((await service.ask(`${path}?sequence=0`, body)).lines, [{ records: 0, duplicates: 3 }]);
  await rolledUp(service);
  assert.deepEqual((await service.ask('/devices/oven/minutes')).lines, [{ time: START, count: 1, sum: 20 }]);
  assert.deepEqual(await service.ask('/devices/unknown/readings'), { status: 200, lines: [] });
});

test('the telemetry service says which times it takes, and guesses at none', async (t) => {
  const service = await startService(t, new StoreFolder(t).dir);
  for (const query of [`since=${START}`, 'since=5', 'until=2027-01-01T00:00', 'until=2027-02-30T00:00Z']) {
    const { status, lines } = await service.ask(`/devices/unknown/minutes?${query}`);
    assert.equal(status, 400, query);
    assert.match(JSON.stringify(lines), /such as 2027-01-01T00:00Z/);
  }
});

test('a sum of the telemetry service that overflows is null, not a wrong number', async (t) => {
  const service = await startService(t, new StoreFolder(t).dir);
  const lines = [20, Number.MAX_VALUE, Number.MAX_VALUE].map((celsius) => JSON.stringify({ time: START, celsius }));
  await service.ask('/devices/oven/readings?sequence=0', lines.join('\n'));
  await rolledUp(service);
  assert.deepEqual((await service.ask('/devices/oven/minutes')).lines, [{ time: START, count: 3, sum: null }]);
});

test('a lookup of the telemetry service ends after 16 MiB of readings', async (t) => {
  const service = await startService(t, new StoreFolder(t).dir);
  const line = JSON.stringify({ time: START, image: 'x'.repeat(1_000_000) });
  for (let sequence = 0; sequence < 20; sequence += 1)
    await service.ask(`/devices/camera/readings?sequence=${sequence}`, line);
  assert.equal((await service.ask('/devices/camera/readings')).lines.length, 16);
});
