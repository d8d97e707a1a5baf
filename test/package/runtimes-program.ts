/** Runs in each runtime, against the built package, in the working directory. The argument names the part. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { constants, readdirSync, readFileSync, readlinkSync, existsSync } from 'node:fs';
import { isMainThread, Worker, workerData } from 'node:worker_threads';
import type * as Millrace from '../../src/index.ts';
import type * as Kafka from '../../src/products/kafka/index.ts';
import type * as Server from '../../src/server.ts';
import { tour } from './store-tour.ts';

const BUNDLE = new URL('../../dist/bundle/', import.meta.url).href;
const millrace = (await import(`${BUNDLE}index.js`)) as typeof Millrace;
const wal = { slots: 2, slotBytes: 65_536, compression: 'always' } as const;

/** A runtime that dropped the flag would acknowledge what is not durable. */
function hasSynchronousFile(): boolean {
  return readdirSync('/proc/self/fd').some((descriptor) => {
    const link = `/proc/self/fd/${descriptor}`;
    if (!existsSync(link) || !readlinkSync(link).includes('/wal/')) return false;
    const [, flags = ''] = /flags:\s+(\d+)/.exec(readFileSync(`/proc/self/fdinfo/${descriptor}`, 'utf8')) ?? [];
    return (parseInt(flags, 8) & constants.O_DSYNC) !== 0;
  });
}

async function useEverything(): Promise<void> {
  await tour(millrace, 'logged');
  await tour(millrace, 'diskless', false);
  const store = await millrace.open({ dir: 'data', wal });
  await (await store.stream('s')).append('flour '.repeat(5_000));
  if (store.stats().wal?.mode === 'direct') assert.ok(hasSynchronousFile());
  await assert.rejects(millrace.open('data'), /in this process/);
  const handle = await store.producer();
  await once(new Worker(new URL(import.meta.url), { workerData: handle, transferList: handle.transferList }), 'exit');
  assert.equal(String((await (await store.stream('guest')).get(0))?.value), 'barley');
  const { serve } = (await import(`${BUNDLE}server.js`)) as typeof Server;
  const server = await serve(store, { host: '127.0.0.1', port: 0 });
  const records = new URL('v1/streams/s/records', server.url);
  const posted = await fetch(records, {
    method: 'POST',
    headers: { 'content-type': 'application/octet-stream' },
    body: 'rye\n',
  });
  assert.ok(posted.ok, await posted.text());
  assert.match(await (await fetch(records)).text(), /flour.*rye/s);
  await server.close();
  await store.backup('backup');
  assert.deepEqual((await store.verify()).problems, []);
  await store.close();
}

async function appendAndDie(): Promise<void> {
  const stream = await (await millrace.open({ dir: 'data', wal })).stream('s');
  await Promise.all(Array.from({ length: 500 }, (_, index) => stream.append(String(index).padEnd(1_000))));
  process.kill(process.pid, 'SIGKILL');
}

/** Leaves the store open: that must not keep the process alive. */
async function recover(): Promise<void> {
  const stream = await (await millrace.open('data')).stream('s');
  for await (const { offset, value } of stream.read()) assert.equal(Number(String(value)), offset);
  assert.equal(await stream.append('500'), 500);
}

async function serveKafka(): Promise<void> {
  const kafka = (await import(`${BUNDLE}kafka.js`)) as typeof Kafka;
  const store = await millrace.open('data');
  await kafka.serveKafka(store, { port: 0 }).then(
    () => console.log('listening'),
    (error: unknown) => console.log(`${(error as Millrace.MillraceError).code}: ${(error as Error).message}`),
  );
  await store.close();
}

const PARTS = { useEverything, appendAndDie, recover, serveKafka };
if (isMainThread) {
  await PARTS[process.argv[2] as keyof typeof PARTS]();
  console.log('done');
} else {
  const producer = await millrace.attachProducer(workerData as Millrace.ProducerHandle);
  await (await producer.stream('guest')).append('barley');
  await producer.close();
}
