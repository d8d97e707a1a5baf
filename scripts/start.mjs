/** `npm start [-- argument...]`: makes the checkout ready, then runs the benchmark's entry. */
import { join } from 'node:path';
import { ROOT } from './paths.mjs';
import { prepare } from './prepare.mjs';
import { runNode } from './run-command.mjs';

const ENTRY = 'dist/bench/start.js';

await prepare();
process.exitCode = await runNode(['--enable-source-maps', join(ROOT, ENTRY), ...process.argv.slice(2)]);
