/** The Kafka clients that `scripts/install-services` installs, and the listener as a process. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { type CliProcess, type CliResult, finished, MAIN } from '../../cli/cli-process.ts';
import { atEnd } from '../../support/at-end.ts';
import { hasProgram } from '../../support/child-processes.ts';

/** Holds `rsyslogd` and its modules. */
export const RSYSLOG = '/usr/local/lib/millrace-rsyslog';
/** Debian's modules are for Debian's interpreter, which may not be the first on the path. */
const PYTHON = '/usr/bin/python3';
const MODULES = '/usr/lib/python3/dist-packages';
const SCRIPTS: string = import.meta.dirname;

export function whyNoKafkaClients(): string | undefined {
  const paths = [RSYSLOG, join(MODULES, 'kafka'), join(MODULES, 'confluent_kafka')];
  const missing = hasProgram('kcat') ? paths.find((path) => !existsSync(path)) : 'kcat';
  return missing === undefined ? undefined : `${missing} is missing: run scripts/install-services`;
}

/** The process ends with the test. Its environment is empty, so it finds no settings of the user's. */
export function start(t: TestContext, program: string, args: readonly string[]): CliProcess {
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', program, ...args], { env: { PATH: process.env['PATH'] } });
  child.stdin.on('error', () => undefined);
  atEnd(t, () => kill(child));
  return child;
}

export async function kill(child: CliProcess): Promise<void> {
  if (child.kill('SIGKILL')) await new Promise((resolve) => child.once('exit', resolve));
}

/** `args` are separated by spaces, and so are not for paths, which go in `more`. */
export function tryKcat(
  t: TestContext,
  address: string,
  args: string,
  input = '',
  more: readonly string[] = [],
): Promise<CliResult> {
  const child = start(t, 'kcat', ['-b', address, ...more, ...args.split(' ')]);
  child.stdin.end(input);
  return finished(child);
}

/** The lines that kcat prints. It must succeed. */
export async function kcat(...args: Parameters<typeof tryKcat>): Promise<string[]> {
  const { code, stdout, stderr } = await tryKcat(...args);
  assert.equal(code, 0, stderr);
  return stdout.split('\n').slice(0, -1);
}

/** Calls a function of a script in this folder. */
export function startPython(t: TestContext, script: string, scenario: string, address: string): CliProcess {
  return start(t, PYTHON, ['-B', '-u', join(SCRIPTS, script), scenario, address]);
}

/** What the function returns. */
export async function python(...args: Parameters<typeof startPython>): Promise<unknown> {
  const { code, stdout, stderr } = await finished(startPython(...args));
  assert.equal(code, 0, stderr);
  return JSON.parse(stdout);
}

/** Runs `millrace serve` until it listens. */
export async function serve(
  t: TestContext,
  dir: string,
  ...flags: string[]
): Promise<{ child: CliProcess; address: string }> {
  const child = start(t, process.execPath, [MAIN, 'serve', dir, '--port', '0', '--json', ...flags]);
  const errors = text(child.stderr);
  for await (const line of createInterface(child.stdout)) {
    const address = /"kafka": ?"(127\.0\.0\.1:\d+)"/.exec(line)?.[1];
    if (address !== undefined) return { child, address };
  }
  assert.fail(`serve ended: ${await errors}`);
}
