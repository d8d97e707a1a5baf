/**
 * Gives worker threads the options of the process, apart from those that run the application's code. Node's own
 * inheritance is all or nothing, and a preload that opens a store or listens on a port ends a second thread.
 */
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { Worker, workerData } from 'node:worker_threads';
import { attempt, messageOf } from '../base/any-error.ts';
import { type NodeOption, nodeOptions, variableOptions } from '../base/node-options.ts';
import { FOREGROUND_THREAD } from '../base/thread-priority.ts';

const PRELOAD = /^(-r|--require|--import|--loader|--experimental[-_]loader)(=|$)/;
/** Under Yarn Plug'n'Play no package can be loaded without these, millrace included. */
const PACKAGE_RESOLVER = /[\\/]\.pnp\.(c?js|loader\.mjs)$/;
/**
 * These are meant for the main program. They could keep a thread's file from loading, make the thread wait, or let it
 * overwrite the program's profile.
 */
const OF_MAIN_PROGRAM = /^--(input[-_]type|entry[-_]url|inspect|watch|(cpu|heap)[-_]prof[-_]name)/;
const UNKNOWN_FLAG = '--millrace-probe';
/** The working directory when millrace was imported, from which Node has resolved the preloads. */
const START: string | undefined = attempt(() => process.cwd());
const IS_NODE: boolean = !('Bun' in globalThis || 'Deno' in globalThis);

/** The `workerData` of pool threads. */
export const POOL_THREAD = 'millrace-pool';

export interface ProcessSettings {
  readonly execArgv: string[];
  /** Absent if the thread can inherit the environment as it is. */
  readonly env?: NodeJS.ProcessEnv;
}

const accepted = new Map<string, string[]>();

/** A store that a preload opens in a pool thread hands none on, or each thread would start another. */
export function hasPreloadsToHandOn(): boolean {
  const isInPool = workerData === POOL_THREAD || workerData === FOREGROUND_THREAD;
  return !isInPool && nodeOptions().some(isOptionalPreload);
}

export function processSettings(runsPreloads: boolean): ProcessSettings {
  const isKept = (option: NodeOption): boolean => runsPreloads || !isOptionalPreload(option);
  const inVariable = variableOptions();
  // Node runs the preloads of NODE_OPTIONS by itself. Its other options are repeated to override those of the file.
  const options = nodeOptions(inVariable.filter((option) => !isPreload(option))).filter(isKept);
  const execArgv = IS_NODE ? acceptedOf(options.map(resolved)) : [];
  const isInherited = (option: NodeOption): boolean =>
    isKept(option) && !isOfMainProgram(option) && resolved(option) === option;
  if (inVariable.every(isInherited)) return { execArgv };
  const preloads = inVariable.filter(isPreload).filter(isKept).flatMap(resolved);
  const kept = preloads.map((word) => JSON.stringify(word)).join(' ');
  // Not a copy: a pool starts threads for as long as it lives, and credentials may have been rotated by then.
  const env = new Proxy(process.env, { get: (all, name: string) => (name === 'NODE_OPTIONS' ? kept : all[name]) });
  return { execArgv, env };
}

/** A thread looks for a preload in the working directory, so it gets the full path once that has changed. */
function resolved(option: NodeOption): NodeOption {
  if (!isPreload(option) || START === undefined || attempt(() => process.cwd()) === START) return option;
  const [name = '', specifier = ''] = option.join('=').split(/=(.*)/s);
  const base = pathToFileURL(`${START}/`);
  const path = attempt(() => {
    if (name === '-r' || name === '--require') return createRequire(base).resolve(specifier);
    return specifier.startsWith('.') ? new URL(specifier, base).href : import.meta.resolve(specifier);
  });
  return path === undefined ? option : [name, path];
}

function isPreload([name = '']: NodeOption): boolean {
  return PRELOAD.test(name);
}

function isOptionalPreload(option: NodeOption): boolean {
  return isPreload(option) && !PACKAGE_RESOLVER.test(option.join(' '));
}

function isOfMainProgram([name = '']: NodeOption): boolean {
  return OF_MAIN_PROGRAM.test(name);
}

/** A setting is what NODE_OPTIONS could hold. Other options choose what the process does, as `--eval` does. */
function isSetting(option: NodeOption): boolean {
  return process.allowedNodeEnvironmentFlags.has(option[0] ?? '') && !isOfMainProgram(option);
}

function acceptedOf(options: readonly NodeOption[]): string[] {
  return accepted.getOrInsertComputed(JSON.stringify(options), () => {
    const words: string[] = [];
    for (const option of options) if (isSetting(option) && workerAccepts([...words, ...option])) words.push(...option);
    return words;
  });
}

/**
 * Node refuses process-wide options such as `--use-openssl-ca`, which apply to all threads anyway. It publishes no list
 * of them, but its error names all that it refuses. Because of the unknown flag, no thread starts.
 */
function workerAccepts(words: readonly string[]): boolean {
  try {
    new Worker('', { eval: true, env: {}, execArgv: [...words, UNKNOWN_FLAG] });
    return true;
  } catch (error) {
    return messageOf(error).endsWith(`: ${UNKNOWN_FLAG}`);
  }
}
