import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, suite, test } from 'node:test';
import { millrace } from '../../../bench/peers/adapters/millrace.ts';
import { measureHttp } from '../../../bench/peers/http/measure.ts';
import { HandlerServer } from '../../../bench/peers/http/server.ts';
import { slowSyncs, slowSyncsAbsence } from '../../../bench/peers/http/slow-syncs.ts';
import { HTTP_WORKLOADS } from '../../../bench/peers/http/workloads.ts';
import { startWrk, WRK } from '../../../bench/peers/http/wrk.ts';
import { absenceOf } from '../../../bench/peers/servers/program.ts';

suite('services behind HTTP', () => {
  const skip = absenceOf(WRK) ?? false;
  const dir = mkdtempSync(join(tmpdir(), 'millrace-test-http-'));
  after(() => rmSync(dir, { recursive: true, force: true }));

  test('give every figure', { skip }, async () => {
    const job = { dir: join(dir, 'store'), streams: 8, window: 4, seconds: 2 };
    const names = HTTP_WORKLOADS[0]!.figures.map(({ name }) => name);
    const values = await measureHttp(millrace, 'accounts', job);
    assert.deepEqual(Object.keys(values), names);
    assert.ok(values['rate']! > 0 && values['p99']! > 0 && values['flushes']! >= 0);
  });

  test('fail in client and server if a handler does', { skip }, async (t) => {
    const server = new HandlerServer();
    t.after(() => server.close());
    const answers = startWrk(await server.listen(), 1, 1)();
    const served = server.serve([() => Promise.reject(new Error('stale'))], () => answers);
    await assert.rejects(served, /stale/);
    await assert.rejects(answers, /Non-2xx/);
  });

  test('can have every kind of sync delayed', { skip: slowSyncsAbsence() ?? false }, () => {
    const program = `
      const file = fs.openSync('synced', fs.constants.O_CREAT | fs.constants.O_WRONLY | fs.constants.O_DSYNC);
      for (const sync of [fs.fsyncSync, fs.fdatasyncSync, () => fs.writeSync(file, 'x', 0)]) {
        const begun = performance.now();
        sync(file);
        assert.ok(performance.now() - begun >= 50);
      }`;
    execFileSync(process.execPath, ['-e', program], { cwd: dir, env: slowSyncs(dir, 50) });
  });
});
