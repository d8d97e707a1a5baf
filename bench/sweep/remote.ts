/** Appends through the command and over HTTP. The clients only send bytes that are already encoded. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { json, text } from 'node:stream/consumers';
import type * as Server from '../../src/server.ts';
import { linesOf } from './records.ts';
import { bundleOf, HOST, type Job, load, type Session, storedIn, streamNames } from './session.ts';

/** A call is a write to the standard input of one command. */
export function startIngest(job: Job): Session {
  const next = linesOf(job);
  const args = [bundleOf(job, 'cli'), 'ingest', job.dir, 'sweep', '--json'];
  const command = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] });
  process.once('exit', () => command.kill('SIGKILL'));
  const ended = once(command, 'exit');
  const summary = json(command.stdout) as Promise<{ records: number }>;
  const drain = async (): Promise<void> => {
    command.stdin.end();
    assert.deepEqual(await ended, [0, null]);
  };
  return {
    calls: [() => new Promise((resolve) => command.stdin.write(next(), resolve))],
    drain,
    stored: async () => (await summary).records,
  };
}

export async function startHttp(job: Job): Promise<Session> {
  const next = linesOf(job);
  const store = await (await load(job)).open(job.dir);
  const server = await (await load<typeof Server>(job, 'server')).serve(store, { host: HOST, port: 0 });
  await Promise.all(streamNames(job).map((name) => store.stream(name)));
  const calls = streamNames(job).map((name) => async (): Promise<void> => {
    const url = new URL(`/v1/streams/${name}/records?format=lines`, server.url);
    const [response] = (await once(request(url, { method: 'POST' }).end(next()), 'response')) as [IncomingMessage];
    const body = await text(response);
    assert.ok(response.statusCode! < 300, body);
  });
  return { store, calls, stored: () => storedIn(store) };
}
