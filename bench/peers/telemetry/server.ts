/** The process of the service. It loads no more than the example does, because its memory has a limit. */
import { once } from 'node:events';
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type * as Millrace from '../../../src/index.ts';
import { CHECKOUT, entryIn } from '../../paths.ts';
import { jobOf } from '../../processes.ts';
import type { Engine, ServerJob, Usage } from './job.ts';

function example<Module>(checkout: string, file: string): Promise<Module> {
  return import(pathToFileURL(join(checkout, 'examples', 'telemetry', file)).href) as Promise<Module>;
}

async function openMillrace({ engine: checkout, dir, rollsUp }: ServerJob): Promise<Engine> {
  interface Storage {
    readonly openTelemetry: (store: Millrace.Store) => Promise<{ rollUp(field: string, signal: AbortSignal): unknown }>;
  }
  const { open } = (await import(pathToFileURL(entryIn(checkout)).href)) as typeof Millrace;
  const store = await open(dir);
  const telemetry = await (await example<Storage>(checkout, 'storage.js')).openTelemetry(store);
  const stop = new AbortController();
  const rolling = rollsUp && telemetry.rollUp('delay', stop.signal);
  return {
    telemetry,
    flush: () => store.flush(),
    async [Symbol.asyncDispose]() {
      stop.abort();
      await rolling;
      await store.close();
    },
  };
}

const job = jobOf<ServerJob>();
await using engine =
  job.engine === 'node:sqlite' ? (await import('./sqlite.ts')).openSqlite(job) : await openMillrace(job);
const routes = await example<{ telemetryServer(telemetry: object): Server }>(CHECKOUT, 'server.js');
await using server = routes.telemetryServer(engine.telemetry);
// Closing an idle connection could cut off a request that is on its way.
server.keepAliveTimeout = 0;
await once(server.listen(0, '127.0.0.1'), 'listening');

async function report(): Promise<void> {
  await engine.flush();
  const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage();
  const { port } = server.address() as AddressInfo;
  const usage: Usage = { port, processorSeconds: (userCPUTime + systemCPUTime) / 1e6, peakBytes: maxRSS * 1_024 };
  process.send!(usage);
}

process.on('message', () => void report());
await report();
await once(process, 'disconnect');
