/**
 * Built-in modules that load on first use. An `import` would load them with the engine, and would also run all their
 * lazy getters. `getBuiltinModule` is missing before Node 20.16, and bundlers need the names of `require` as literals.
 */
import type * as ChildProcess from 'node:child_process';
import type * as Crypto from 'node:crypto';
import { createRequire } from 'node:module';
import type * as Net from 'node:net';
import type * as PerfHooks from 'node:perf_hooks';
import type * as V8 from 'node:v8';

function load<Module>(name: string, fallback: () => unknown): Module {
  return ((process as Partial<typeof process>).getBuiltinModule?.(name) ?? fallback()) as Module;
}

export function childProcess(): typeof ChildProcess {
  return load('node:child_process', () => createRequire(import.meta.url)('node:child_process'));
}

export function crypto(): typeof Crypto {
  return load('node:crypto', () => createRequire(import.meta.url)('node:crypto'));
}

export function net(): typeof Net {
  return load('node:net', () => createRequire(import.meta.url)('node:net'));
}

export function perfHooks(): typeof PerfHooks {
  return load('node:perf_hooks', () => createRequire(import.meta.url)('node:perf_hooks'));
}

export function v8(): typeof V8 {
  return load('node:v8', () => createRequire(import.meta.url)('node:v8'));
}
