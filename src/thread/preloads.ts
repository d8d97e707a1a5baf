/**
 * Keeps the preloads in NODE_OPTIONS out of worker threads. Node runs them again in every worker: one that opens a
 * store or listens on a port fails there, and ends the thread.
 */
import { Worker, workerData } from 'node:worker_threads';
import { FOREGROUND_THREAD } from '../base/thread-priority.ts';
import { messageOf } from '../base/any-error.ts';

/** Spaces separate words, except within double quotes, where a backslash escapes the next character. */
const WORD = /(?:[^ "]|"(?:\\.|[^"\\])*")+/gs;
const PRELOAD = /^(-r|--require|--import|--loader|--experimental[-_]loader)[= ]/;
/** Under Yarn Plug'n'Play no package can be loaded without these, millrace included. */
const PACKAGE_RESOLVER = /[\\/]\.pnp\.(c?js|loader\.mjs)$/;
const UNKNOWN_FLAG = '--millrace-probe';

/** The `workerData` of pool threads. */
export const POOL_THREAD = 'millrace-pool';

/** A store that a preload opens in a pool thread hands none on, or each thread would start another. */
export function hasPreloadsToHandOn(): boolean {
  const isInPool = workerData === POOL_THREAD || workerData === FOREGROUND_THREAD;
  return !isInPool && splitOptions(process.env['NODE_OPTIONS'] ?? '').some(isPreload);
}

/** The `env` of a worker; `undefined` if it can inherit the environment as it is. */
export function environmentWithoutPreloads(): NodeJS.ProcessEnv | undefined {
  const options = splitOptions(process.env['NODE_OPTIONS'] ?? '');
  if (!options.some(isPreload)) return undefined;
  const kept: string[] = [];
  for (const option of options) if (!isPreload(option) && workerAccepts([...kept, option])) kept.push(option);
  // Not a copy: a pool starts threads for as long as it lives, and credentials may have been rotated by then.
  return new Proxy(process.env, { get: (env, name: string) => (name === 'NODE_OPTIONS' ? kept.join(' ') : env[name]) });
}

/** Each option with its value, quoted as it was. Node refuses a separate value that starts with a dash. */
function splitOptions(text: string): string[] {
  const options: string[] = [];
  for (const [word] of text.matchAll(WORD)) options.push(/^"*-/.test(word) ? word : `${options.pop() ?? ''} ${word}`);
  return options;
}

function isPreload(option: string): boolean {
  const unquoted = option.replaceAll('"', '');
  return PRELOAD.test(unquoted) && !PACKAGE_RESOLVER.test(unquoted);
}

/**
 * In an explicit `env`, Node refuses process-wide options such as `--use-openssl-ca`, which apply to all threads
 * anyway. It publishes no list of them, but checks `env` before `execArgv`: the error tells, and no thread starts.
 */
function workerAccepts(options: readonly string[]): boolean {
  try {
    new Worker('', { eval: true, env: { NODE_OPTIONS: options.join(' ') }, execArgv: [UNKNOWN_FLAG] });
    return true;
  } catch (error) {
    return messageOf(error).includes(UNKNOWN_FLAG);
  }
}
