/** Loaded before test files that do not need threads: `open` and `StoreFolder` use the single-thread environment. */
import { setFlagsFromString } from 'node:v8';
import { systemEnvironment } from '../../src/store/config/environment.ts';
import { SINGLE_THREAD } from './single-thread.ts';

Object.assign(systemEnvironment, SINGLE_THREAD);

// Most tests end before optimizing their functions pays. A changed flag makes each new thread slow to start, so only
// these processes set it. Later versions of Node lack the flag.
if (process.version.startsWith('v20.')) setFlagsFromString('--interrupt-budget=1000000');
