import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { suite, test } from 'node:test';
import { realMessages } from '../../../bench/peers/messages.ts';
import { Service } from '../../../bench/peers/services/handlers.ts';
import { millraceService } from '../../../bench/peers/services/millrace.ts';
import { measureShortReads } from '../../../bench/peers/services/short-reads.ts';
import { SERVICE_RECORD_BYTES, SHORT_READS } from '../../../bench/peers/services/workloads.ts';
import { openInThread } from '../../support/single-thread.ts';

const POOL = realMessages();

suite('services', () => {
  for (const [name, streams, records] of [
    ['inbox', 2, 20],
    ['orders', 0, 20],
    ['accounts', 6, 26],
    ['gateway', 4, 20],
    ['topic', 2, 20],
    ['trickle', 8, 20],
  ] as const) {
    test(`${name} counts its appends, and notices a record that it did not write`, async (t) => {
      const store = await openInThread(t);
      const service = new Service(millraceService(store), POOL);
      const handlers = await service.prepare(name, { streams, window: 4 });
      for (let round = 0; round < 5; round += 1) await Promise.all(handlers.map((handler) => handler()));
      assert.equal(service.operations, records);
      await service.verify();
      await (await store.stream('stream-0')).append('stray');
      await assert.rejects(service.verify(), /stream 0 has \d+ of \d+ records/);
    });
  }

  test('a handler fails if it reads a wrong value', async (t) => {
    const service = new Service({ ...millraceService(await openInThread(t)), last: () => 'stale' }, POOL);
    const [handler] = await service.prepare('accounts', { streams: 1, window: 1 });
    await assert.rejects(async () => handler!(), /is stale, not what was written/);
  });

  test('short reads give every figure that is judged', async (t) => {
    assert.deepEqual(Object.keys(await measureShortReads(await openInThread(t), 3, 4)), [...SHORT_READS, 'get']);
  });

  test('records have the stated size, and one in nine is not ASCII', () => {
    const values = POOL.map(({ value }) => value);
    assert.equal(Math.round(Buffer.byteLength(values.join('')) / values.length), SERVICE_RECORD_BYTES);
    assert.equal(Math.round(values.length / values.filter((text) => Buffer.byteLength(text) > text.length).length), 9);
  });

  test("the trickle's clock fires the engine's timers when they are due", () => {
    const program = `
      const clock = new (await import('${import.meta.resolve('../../../bench/fast-clock.ts')}')).FastClock();
      const { systemTimers } = await import('${import.meta.resolve('../../../src/base/timers.ts')}');
      const [hour, begun] = [3_600_000, Date.now()];
      const note = (name) => () => console.log(name, Math.round((Date.now() - begun) / hour));
      systemTimers.after(2.5 * hour, note('after'));
      systemTimers.every(1.9 * hour, note('every'));
      systemTimers.after(hour, note('cancelled'))();
      for (let step = 0; step < 6; step += 1) await clock.advance(hour);`;
    const output = execFileSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' });
    assert.equal(output, 'every 2\nafter 3\nevery 4\nevery 6\n');
  });
});
