/** `npm run bench` and `npm start`: makes the checkout ready, then runs the benchmarks' entry. */
import { join } from 'node:path';
import { ROOT } from './paths.mjs';
import { prepare } from './prepare.mjs';
import { runNode } from './run-command.mjs';

await prepare();
process.exitCode = await runNode(['--enable-source-maps', join(ROOT, 'dist/bench/main.js'), ...process.argv.slice(2)]);
