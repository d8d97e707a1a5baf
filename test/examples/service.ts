/** Runs an example that is an HTTP service whose answers are JSON lines. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { ROOT } from '../docs/snippets.ts';
import { atEnd } from '../support/at-end.ts';

export interface Service {
  readonly url: string;
  ask(path: string, body?: string, method?: string): Promise<{ status: number; lines: unknown[] }>;
  /** Resolves with the exit code and signal, and with what the service wrote to standard error. */
  end(signal: NodeJS.Signals): Promise<unknown[]>;
}

export async function startExample(t: TestContext, name: string, dir: string): Promise<Service> {
  const child = spawn(process.execPath, [join(ROOT, 'examples', name, 'main.js'), dir, '0']);
  const ended = once(child, 'close');
  const errors = text(child.stderr);
  const end = async (signal: NodeJS.Signals) => {
    child.kill(signal);
    return [await ended, await errors] as unknown[];
  };
  atEnd(t, () => end('SIGKILL'));
  const greeting = String(await Promise.race([once(child.stdout, 'data'), errors]));
  const url = /^listening on (\S+)/.exec(greeting)?.[1] ?? assert.fail(greeting);
  const ask = async (path: string, body?: string, method = body === undefined ? 'GET' : 'POST') => {
    const response = await fetch(url + path, { method, body: body ?? null });
    const lines = (await response.text()).split('\n').slice(0, -1);
    return { status: response.status, lines: lines.map((line) => JSON.parse(line) as unknown) };
  };
  return { url, ask, end };
}
