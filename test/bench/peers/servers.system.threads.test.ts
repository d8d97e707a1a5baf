import assert from 'node:assert/strict';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, suite, test } from 'node:test';
import { absenceOf } from '../../../bench/peers/servers/program.ts';
import { endLeftServers, freePort, Server } from '../../../bench/peers/servers/server.ts';

/** Listens on the port that it is given, and ends when it is asked to. */
const LISTENER = "require('node:net').createServer().listen(Number(process.argv[1]), '127.0.0.1')";

async function accepts(port: number): Promise<void> {
  const socket = connect(port, '127.0.0.1');
  await once(socket, 'connect');
  socket.destroy();
}

suite('servers of the comparison', () => {
  const dir = mkdtempSync(join(tmpdir(), 'millrace-test-servers-'));
  after(() => {
    rmSync(dir, { recursive: true, force: true });
  });

  function start(code: string, ...args: readonly string[]): Server {
    return new Server({ dir, path: process.execPath, args: ['-e', code, ...args] });
  }

  test('are waited for, and are gone when they were stopped', async () => {
    const port = await freePort();
    const server = start(LISTENER, String(port));
    await server.ready(() => accepts(port));
    await server.stop();
    await assert.rejects(accepts(port));
  });

  test('that end by themselves are reported with what they said', async () => {
    const server = start("console.error('the licence is expired'); process.exitCode = 3");
    await assert.rejects(
      server.ready(() => Promise.reject(new Error('no answer'))),
      /exited unexpectedly: Error: no answer\nthe licence is expired/s,
    );
  });

  const skip = process.platform === 'linux' ? false : 'only /proc tells a process from a later one with its number';

  test('that were left behind are ended by what was noted of them, and no later process is', { skip }, async () => {
    const port = await freePort();
    const server = start(LISTENER, String(port));
    await server.ready(() => accepts(port));
    const ownNumber = `${process.pid} 1\n`;
    appendFileSync(join(dir, 'servers.started'), ownNumber);
    endLeftServers(dir);
    await server.exited;
    await assert.rejects(accepts(port));
  });

  test('use processor time and memory that are told', { skip }, async () => {
    const server = start('for (const until = Date.now() + 200; Date.now() < until;); setInterval(() => 0, 1e6)');
    await server.ready(async () => {
      assert.ok(server.processorSeconds() > 0);
    });
    assert.ok(server.peakBytes() > 1e6);
    await server.stop();
    assert.ok(Number.isNaN(server.processorSeconds()));
  });

  test('that are not installed are missed with the remedy', () => {
    assert.match(absenceOf({ name: 'no-such-server', packageName: 'no-such' })!, /apt-get install no-such$/);
    assert.equal(absenceOf({ name: 'node', packageName: 'nodejs' }), undefined);
    assert.equal(absenceOf(undefined), undefined);
  });
});
