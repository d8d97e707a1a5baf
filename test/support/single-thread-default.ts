/** Loaded before test files that do not need threads: `open` and `StoreFolder` use the single-thread environment. */
import { systemEnvironment } from '../../src/store/config/environment.ts';
import { SINGLE_THREAD } from './single-thread.ts';

Object.assign(systemEnvironment, SINGLE_THREAD);
