/** One timed run of the telemetry service. This process plays the devices, and checks the answers. */
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { dirname } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { sideBySide } from '../../../src/base/side-by-side.ts';
import { programAt } from '../../paths.ts';
import type { Values } from '../../workload.ts';
import type { PeerJob } from '../job.ts';
import { type Flight, loadFlights, type Upload, uploadsOf } from './flights.ts';
import type { ServerJob, Usage } from './job.ts';

/** The busiest airport, with a twentieth of the flights. */
const DEVICE = 'ORD';
/** One request in so many is sent twice, as if its answer had been lost. */
const RETRY_EVERY = 100;
const LOOKUPS = { warmUp: 10, timed: 15 };

/** Resolves with the lines of the answer. */
type Ask = <Line>(path: string, body?: string) => Promise<Line[]>;

/** CPU time and memory are the server's, and include a final flush. */
export async function measureTelemetry(engine: string, job: PeerJob): Promise<Values> {
  const { perRequest, rollsUp, looksUp } = job.telemetry!;
  // A process's peak RSS starts at the size of its parent, so the server starts before the flights are loaded.
  const serverJob: ServerJob = { engine, dir: job.dir, rollsUp };
  const server = fork(programAt('peers/telemetry/server.js'), [JSON.stringify(serverJob)], { execArgv: [] });
  const ended = once(server, 'exit');
  const answered = async (): Promise<Usage> => {
    const [answer] = (await Promise.race([once(server, 'message'), ended])) as unknown[];
    assert.ok(answer instanceof Object, 'the server has ended');
    return answer as Usage;
  };
  const usage = (): Promise<Usage> => (server.send('usage'), answered());
  const agent = new Agent({ keepAlive: true });
  const ask = asker(agent, (await answered()).port);
  const flights = await loadFlights(job.records, dirname(job.dir));
  const uploads = uploadsOf(flights, perRequest);

  const before = await usage();
  const begun = performance.now();
  assert.equal(await upload(ask, uploads, job.window), flights.length);
  while (rollsUp && (await ask<{ lag: number }>('/lag'))[0]!.lag > 0) await sleep(20);
  const duration = (performance.now() - begun) / 1_000;
  const { processorSeconds, peakBytes } = await usage();

  const own = flights.filter(({ origin }) => origin === DEVICE);
  if (rollsUp) assert.deepEqual(await ask(`/devices/${DEVICE}/minutes`), minutesOf(own));
  const lookup = looksUp ? { 'lookup CPU time': await lookUp(ask, usage, own) } : {};
  agent.destroy();
  server.disconnect();
  assert.deepEqual(await ended, [0, null]);
  return { 'CPU time': processorSeconds - before.processorSeconds, duration, 'peak memory': peakBytes, ...lookup };
}

function asker(agent: Agent, port: number): Ask {
  return async <Line>(path: string, body?: string) => {
    const sent = request({ host: '127.0.0.1', port, path, agent, method: body === undefined ? 'GET' : 'POST' });
    const [response] = (await once(sent.end(body), 'response')) as [IncomingMessage];
    const answer = await text(response);
    assert.equal(response.statusCode, 200, answer);
    const lines = answer.split('\n').slice(0, -1);
    return lines.map((line) => JSON.parse(line) as Line);
  };
}

/** A device waits for each answer before it sends more. Resolves with the number of records that were stored. */
async function upload(ask: Ask, uploads: readonly Upload[], connections: number): Promise<number> {
  const latest = new Map<string, Promise<void>>();
  let stored = 0;
  const send = async ({ device, sequence, body }: Upload, times: number, earlier?: Promise<void>): Promise<void> => {
    await earlier;
    for (let time = 0; time < times; time += 1) {
      const [answer] = await ask<{ records: number }>(`/devices/${device}/readings?sequence=${sequence}`, body);
      stored += answer!.records;
    }
  };
  let count = 0;
  const sendInTurn = (one: Upload): Promise<void> => {
    const sent = send(one, ++count % RETRY_EVERY === 0 ? 2 : 1, latest.get(one.device));
    latest.set(one.device, sent);
    return sent;
  };
  await sideBySide(uploads, sendInTurn, connections);
  return stored;
}

/** Milliseconds of the server's CPU time for one lookup. */
async function lookUp(ask: Ask, usage: () => Promise<Usage>, own: readonly Flight[]): Promise<number> {
  const expected = own.filter(({ destination }) => destination === 'LAX');
  const repeat = async (times: number): Promise<number> => {
    for (let time = 0; time < times; time += 1)
      assert.deepEqual(await ask(`/devices/${DEVICE}/readings?destination=LAX`), expected);
    return (await usage()).processorSeconds;
  };
  const before = await repeat(LOOKUPS.warmUp);
  return (((await repeat(LOOKUPS.timed)) - before) * 1_000) / LOOKUPS.timed;
}

/** The times of flights are whole minutes. */
function minutesOf(flights: readonly Flight[]): object[] {
  return [...Map.groupBy(flights, ({ time }) => time)].map(([time, group]) => ({
    time,
    count: group.length,
    sum: group.reduce((sum, { delay }) => sum + delay, 0),
  }));
}
