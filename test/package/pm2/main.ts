/** `npm run test:explore -- pm2`: deploys the service of docs/guides/deploying.md with pm2, which it downloads. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { open } from '../../../src/index.ts';
import { atEnd } from '../../support/at-end.ts';
import { freePorts, until } from '../../support/child-processes.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { texts } from '../../support/test-store.ts';
import { installPm2, installService, NPM_FLAGS, Supervisor } from './service.ts';

const RELOADS = 10;
const CLIENTS = 4;

const temporary = temporaryDirectory();
const pm2 = installPm2(join(temporary.path, 'tools'));
after(() => temporary.remove());

/** Clients that each send a record of their own, wait for the answer and send the next. */
class Traffic {
  /** The offset of each acknowledged record. */
  readonly acknowledged = new Map<string, number>();
  failures = 0;
  longestGap = 0;
  readonly #port: number;
  readonly #clients: Promise<void>[];
  #sent = 0;
  #answeredAt: number | undefined;
  #isOver = false;

  constructor(port: number) {
    this.#port = port;
    this.#clients = Array.from({ length: CLIENTS }, () => this.#client());
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#clients);
  }

  /** Resolves when a request that is sent from now on has been answered. */
  async answers(): Promise<void> {
    const enough = this.acknowledged.size + CLIENTS + 1;
    await until('an answer', async () => this.acknowledged.size >= enough, 60_000);
  }

  async #client(): Promise<void> {
    while (!this.#isOver) {
      const record = `order ${(this.#sent += 1)}`;
      try {
        this.acknowledged.set(record, await this.#post(record));
        const now = performance.now();
        this.longestGap = Math.max(this.longestGap, now - (this.#answeredAt ?? now));
        this.#answeredAt = now;
      } catch {
        if (this.#answeredAt !== undefined) this.failures += 1;
      }
      await sleep(5);
    }
  }

  #post(record: string): Promise<number> {
    const signal = AbortSignal.timeout(10_000);
    const options = { host: '127.0.0.1', port: this.#port, method: 'POST', agent: false, signal };
    return new Promise((resolve, reject) => {
      const sent = request(options, (response) => {
        if (response.statusCode === 200) text(response).then(Number).then(resolve, reject);
        else reject(new Error(`status ${response.resume().statusCode}`));
      });
      sent.on('error', reject).end(record);
    });
  }
}

/** npm is paused while millrace is gone, until the store's first flush has needed it. */
async function installSlowly(cwd: string, supervisor: Supervisor): Promise<void> {
  const npm = spawn('npm', ['ci', ...NPM_FLAGS], { cwd, stdio: ['ignore', 'ignore', 'inherit'] });
  const ended = once(npm, 'exit');
  try {
    while (npm.exitCode === null && existsSync(join(cwd, 'node_modules/millrace/dist/bundle/pool.worker.js')))
      await sleep(1);
    npm.kill('SIGSTOP');
    // A quiet store flushes without a thread.
    const bulk = fetch(`http://127.0.0.1:${supervisor.port}`, { method: 'POST', body: 'x'.repeat(2 ** 20) });
    assert.equal((await bulk).status, 200);
    await until('the warning', async () => supervisor.logs().includes('MILLRACE_FILES_MISSING'), 60_000);
    await sleep(1_000);
  } finally {
    npm.kill('SIGCONT');
  }
  assert.deepEqual(await ended, [0, null]);
}

for (const mode of ['cluster', 'fork']) {
  test(`in ${mode} mode, every acknowledged record outlasts npm ci and ${RELOADS} reloads`, async (t) => {
    const app = join(temporary.path, mode);
    installService(app, mode);
    const [port = 0] = await freePorts(1);
    const supervisor = new Supervisor(pm2, app, port);
    atEnd(t, () => supervisor.run('kill'));
    await supervisor.run('start', 'ecosystem.config.cjs');
    const traffic = new Traffic(port);
    atEnd(t, () => traffic.stop());
    await traffic.answers();

    await installSlowly(app, supervisor);
    await traffic.answers();
    assert.deepEqual([traffic.failures, (await supervisor.state()).restarts], [0, 0], supervisor.logs());
    t.diagnostic(`longest gap during npm ci: ${Math.round(traffic.longestGap)} ms`);

    traffic.longestGap = 0;
    for (let reload = 1; reload <= RELOADS; reload += 1) {
      await supervisor.run('reload', 'orders');
      await traffic.answers();
      assert.equal((await supervisor.state()).restarts, reload, supervisor.logs());
    }
    await traffic.stop();
    await supervisor.run('stop', 'orders');
    const { acknowledged, failures, longestGap } = traffic;
    t.diagnostic(`longest gap during the reloads: ${Math.round(longestGap)} ms`);
    t.diagnostic(`${acknowledged.size} requests were acknowledged, and ${failures} failed`);

    const store = await open(join(app, 'data'));
    const stored = await texts((await store.stream('orders')).read());
    await store.close();
    assert.equal(new Set(stored).size, stored.length);
    for (const [record, offset] of acknowledged) assert.equal(stored[offset], record);
  });
}
