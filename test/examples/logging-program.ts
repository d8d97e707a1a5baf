/** Logs through the example transport, more than pino's 4 MiB buffer holds, and ends in the way that it is told. */
import { once } from 'node:events';
import { pino, transport } from 'pino';

const [target = '', dir, ending] = process.argv.slice(2);
const settings = { target, options: { dir }, sync: true };
const destination = transport(settings) as NodeJS.WritableStream;
const logger = pino(destination);
if (ending === 'throw') await once(destination, 'ready');
for (let request = 0; request < 20_000; request += 1) logger.info({ request }, 'größe'.repeat(30));
logger.info('x'.repeat(2_500_000));
if (ending === 'exit') process.exit(3);
if (ending === 'throw') throw new Error('the program has failed');
