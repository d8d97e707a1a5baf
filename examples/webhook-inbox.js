/**
 * A webhook inbox: stores each event once, and delivers the events of each customer in order, with retries.
 * Run it with `node examples/webhook-inbox.js [directory] [port] [url]`. Without a URL, it prints the events.
 * See docs/guides/recipes.md#jobs-and-webhooks.
 */
import { Buffer } from 'node:buffer';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { setTimeout } from 'node:timers';
import { isMillraceError, open } from 'millrace';
import { consume } from 'millrace/consume';

const BODY_BYTES_MAX = 1024 * 1024;
const [directory = './inbox', port = '8080', target] = process.argv.slice(2);

const stop = new AbortController();
for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => stop.abort());

const store = await open(directory);
const events = await store.stream('events');
const dead = await store.stream('events-dead');

async function receive(request) {
  const length = request.headers['content-length'];
  if (length === undefined) return [411, { error: 'the request must have a Content-Length' }];
  if (Number(length) > BODY_BYTES_MAX) return [413, { error: 'the body must be at most 1 MiB' }];
  const body = await buffer(request);
  const { id, customer } = JSON.parse(body) ?? {};
  if (typeof id !== 'string' || typeof customer !== 'string')
    return [400, { error: 'id and customer must be strings' }];
  if (id === '' || Buffer.byteLength(id) > 255) return [400, { error: 'id must have 1 to 255 bytes' }];
  // Each event is a publisher with one record. The stream remembers the 65,536 most recent publishers.
  const { duplicate } = await events.publisher(id).append(0, body, { key: customer });
  return [202, { duplicate }];
}

async function deliver({ value }, { signal }) {
  if (target === undefined) return console.log(String(value));
  const headers = { 'content-type': 'application/json' };
  // A followed redirect could turn the POST into a GET that succeeds.
  const response = await fetch(target, { method: 'POST', headers, body: value, redirect: 'manual', signal });
  await response.body?.cancel();
  if (!response.ok) throw Object.assign(new Error(`status ${response.status}`), { status: response.status });
}

function backoff(attempt, error) {
  console.error(`attempt ${attempt} failed: ${error.message}`);
  // The receiver would refuse the same body again.
  return error.status === 400 || error.status === 422 ? false : 1000 * 2 ** attempt;
}

/** A note only describes the next dead letter, which had no room for more headers. */
function isNote({ headers }) {
  return JSON.parse(new Map(headers).get('millrace-origin') ?? '{}').note === true;
}

let isReplaying = false;

async function replay() {
  // Two replays would start from the same offset.
  if (isReplaying) return [409, { error: 'a replay is running' }];
  isReplaying = true;
  try {
    let replayed = 0;
    // Without an end, events that fail again could go round for ever.
    const to = (await dead.info()).durableOffset;
    for await (const letters of dead.readBatches({ from: { reference: 'replay' }, to, onTrimmed: 'skip' })) {
      const records = [...letters].filter((letter) => !isNote(letter)).map(({ key, value }) => ({ key, value }));
      await store
        .batch()
        .append(events, records)
        .storeOffset(dead, 'replay', letters.nextOffset - 1)
        .commit();
      replayed += records.length;
    }
    return [200, { replayed }];
  } finally {
    isReplaying = false;
  }
}

async function answer(request) {
  try {
    if (request.method === 'POST' && request.url === '/events') return await receive(request);
    if (request.method === 'POST' && request.url === '/replay') return await replay();
    return [404, { error: 'POST to /events or /replay' }];
  } catch (error) {
    if (isMillraceError(error, 'ERR_MILLRACE_RECORD_TOO_LARGE')) return [413, { error: error.message }];
    const isInvalid = error.name === 'SyntaxError' || (isMillraceError(error) && error.kind === 'invalid');
    return [isInvalid ? 400 : 503, { error: error.message }];
  }
}

const server = createServer(async (request, response) => {
  const [status, body] = await answer(request);
  if (stop.signal.aborted) response.setHeader('connection', 'close');
  response.writeHead(status, { 'content-type': 'application/json' }).end(`${JSON.stringify(body)}\n`);
});
await once(server.listen(Number(port), '127.0.0.1'), 'listening');
console.log(`listening on http://127.0.0.1:${server.address().port}`);

try {
  const options = { concurrency: 32, attempts: 8, backoff, timeout: 30_000, deadLetter: dead.name };
  await consume(events, 'deliver', deliver, { ...options, signal: stop.signal });
} finally {
  setTimeout(() => server.closeAllConnections(), 5000).unref();
  await once(server.close(), 'close');
  await store.close();
}
