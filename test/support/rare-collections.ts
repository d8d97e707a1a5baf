/** Loaded after `single-thread-default.ts`, unless a file measures memory. A larger heap saves a tenth of the time. */
import { setFlagsFromString } from 'node:v8';

const FLAGS = '--semi-space-growth-factor=16 --heap-growing-percent=300 --no-parallel-scavenge --no-flush-bytecode';

if (process.version.startsWith('v20.')) setFlagsFromString(FLAGS);
