/**
 * Logs to a store through pino (`npm install pino`). Run it with `node examples/pino/app.js [directory]`, then see the
 * newest lines with `npx millrace read .data/pino logs --reverse --limit 5`.
 */
import pino from 'pino';

const options = { dir: process.argv[2] ?? '.data/pino' };
// `sync` hands each line to the transport's thread at once, and waits only while pino's 4 MiB buffer is full.
// Without it a backlog grows without bound, and pino 9 can lose it on exit.
const logger = pino({ transport: { target: './transport.js', options, sync: true } });

// pino flushes on exit, which a signal skips unless it is handled.
process.once('SIGINT', () => process.exit(130));
process.once('SIGTERM', () => process.exit(143));

for (let request = 0; request < 1_000; request += 1) logger.info({ request }, 'request served');
