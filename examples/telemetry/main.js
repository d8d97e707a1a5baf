/**
 * A telemetry service: stores each reading of a device once, looks readings up, and adds up `celsius` for each minute.
 * Run it with `node examples/telemetry/main.js [directory] [port]`. See docs/guides/recipes.md#a-telemetry-service.
 */
import { once } from 'node:events';
import { setTimeout } from 'node:timers';
import { open } from 'millrace';
import { telemetryServer } from './server.js';
import { openTelemetry } from './storage.js';

const [directory = './telemetry', port = '8080'] = process.argv.slice(2);

const stop = new AbortController();
for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => stop.abort());

await using store = await open(directory);
// After a failed write, the store takes no appends until it is opened again. Let a supervisor restart the process.
store.on('failed', (error) => {
  console.error(error);
  process.exit(1);
});

const telemetry = await openTelemetry(store);
const server = telemetryServer(telemetry);
await once(server.listen(Number(port), '127.0.0.1'), 'listening');
console.log(`listening on http://127.0.0.1:${server.address().port}`);

try {
  await telemetry.rollUp('celsius', stop.signal);
} finally {
  setTimeout(() => server.closeAllConnections(), 5000).unref();
  await once(server.close(), 'close');
}
