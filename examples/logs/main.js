/**
 * A log service: keeps each tenant's JSON lines for 30 days, and searches, tails and erases them. It needs
 * `npm install pino`. Run it with `node examples/logs/main.js [directory] [port]`. See
 * docs/guides/recipes.md#a-log-service.
 */
import { once } from 'node:events';
import { setTimeout } from 'node:timers';
import { open } from 'millrace';
import pino from 'pino';
import { logServer } from './server.js';
import { logsIn } from './storage.js';

const [directory = './logs', port = '8080'] = process.argv.slice(2);

const stop = new AbortController();
for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => stop.abort());

await using store = await open(directory);
// After a failed write, the store takes no appends until it is opened again. Let a supervisor restart the process.
store.on('failed', (error) => {
  console.error(error);
  process.exit(1);
});

const logs = logsIn(store);
// The service is a tenant of its own.
const logger = pino({ base: { tenant: 'self' } }, await logs.destination());
const server = logServer(logs, logger, stop.signal);
await once(server.listen(Number(port), '127.0.0.1'), 'listening');
logger.info('started');
console.log(`listening on http://127.0.0.1:${server.address().port}`);

if (!stop.signal.aborted) await once(stop.signal, 'abort');
setTimeout(() => server.closeAllConnections(), 5000).unref();
await once(server.close(), 'close');
// Closing the store makes this line durable.
logger.info('stopped');
