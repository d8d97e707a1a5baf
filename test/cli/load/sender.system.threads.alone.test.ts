import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { suite, test, type TestContext } from 'node:test';
import { MillraceError } from '../../../src/errors/millrace-error.ts';
import { type LoadRecord, makerOf } from '../../../src/products/load/makers.ts';
import { Sender, type SenderOptions } from '../../../src/products/load/sender.ts';
import { idOf, preciseNow, writeStamp } from '../../../src/products/load/stamp.ts';
import type { Appender } from '../../../src/products/load/targets.ts';

type Target = (records: readonly LoadRecord[]) => Promise<unknown>;
type More = Partial<SenderOptions> & { keys?: number; signal?: AbortSignal; maxSeconds?: number };

/** Sends for a tenth of a second. */
async function senderTo(targets: readonly Target[], rate: number, more: More = {}): Promise<Sender> {
  const { keys = 0, signal = new AbortController().signal, maxSeconds = Infinity } = more;
  const sender = new Sender({
    ...{ number: 0, threads: 0, batch: 1, maxInFlight: 1_000_000, connections: undefined },
    appenders: targets.map(
      (target): Appender =>
        (call) =>
          target(call.records()).then(() => 0),
    ),
    maker: makerOf({ recordBytes: 64, keys, threads: 0, followers: 0, verify: false }),
    ...more,
  });
  await sender.run(
    { segments: [{ seconds: 0.1, from: rate, to: rate }], firstId: 0, maxSeconds },
    preciseNow(),
    signal,
  );
  return sender;
}

/** A sleep that moves the sender's clock to its end, and takes only two turns of the event loop. */
function simulatedSleep(t: TestContext): (milliseconds: number) => Promise<void> {
  const realNow = performance.now.bind(performance);
  let skew = 0;
  t.mock.method(performance, 'now', () => realNow() + skew);
  return async (milliseconds) => {
    const end = performance.now() + milliseconds;
    await nextTurn();
    skew += Math.max(0, end - performance.now());
    // The sender sees the new time before the answer.
    await nextTurn();
  };
}

test('a stamp holds any id, as text without a line break', () => {
  const value = Buffer.alloc(8);
  for (const id of [0, 10, 2 ** 24 - 1, 2 ** 24, 2 ** 32 + 5, 2 ** 48 - 1]) {
    writeStamp(value, 0, id);
    assert.equal(idOf({ value, headers: [] }), id);
    assert.match(String(value), /^[0-o]{8}$/);
  }
});

suite('the open loop', () => {
  test('counts from when records were due, also those that a stall kept from being sent', async (t) => {
    const [stall, sleep] = [150, simulatedSleep(t)];
    // One in flight: while the first waits, the other 99 come due. A closed loop would time each of them alone.
    let first = true;
    const sender = await senderTo(
      [
        async () => {
          if (first) await sleep(stall);
          first = false;
        },
      ],
      1_000,
      { maxInFlight: 1 },
    );
    const { latency, lateness, sent } = sender.takeCounts();
    assert.equal(sent, 100);
    // All came due within 100 ms, and none but the first could be sent before the stall was over.
    assert.ok(latency.percentiles().p50 >= stall - 60);
    assert.ok(lateness.percentiles().p50 >= stall - 60);
    assert.ok(sender.held > 0, 'the wait for room in flight is counted');
  });

  test('sends each record once, stamped with its id, batch by batch to each target in turn', async () => {
    const calls: { target: number; records: readonly LoadRecord[] }[] = [];
    const targets = [0, 1, 2].map((target) => async (records: readonly LoadRecord[]) => {
      calls.push({ target, records });
      return Promise.resolve();
    });
    await senderTo(targets, 600, { batch: 10 });
    const stamps = calls.flatMap(({ records }) =>
      records.map(({ value }) => idOf({ value: value as Buffer, headers: [] })),
    );
    assert.equal(stamps.length, 60);
    for (const [index, stamp] of stamps.entries()) assert.equal(stamp, index);
    let index = 0;
    for (const { target, records } of calls) {
      assert.equal(target, Math.floor(index / 10) % 3);
      assert.ok(records.every(({ value }) => value?.length === 64));
      index += records.length;
    }
  });

  test('requests wait for a connection, and a trial gives up its backlog', async (t) => {
    const sleep = simulatedSleep(t);
    let [open, most] = [0, 0];
    const target: Target = async () => {
      most = Math.max(most, ++open);
      await sleep(50);
      open -= 1;
    };
    const sender = await senderTo([target], 100_000, { connections: 3, batch: 10, maxSeconds: 1 });
    assert.equal(most, 3);
    assert.ok(sender.unsent > 9_000);
    assert.equal(sender.unsent + sender.takeCounts().acknowledged, 10_000);
  });

  test('keys repeat', async () => {
    const keys: unknown[] = [];
    const target: Target = (records) => Promise.resolve(keys.push(...records.map(({ key }) => key)));
    await senderTo([target], 100, { keys: 3 });
    assert.deepEqual(keys.slice(0, 5), ['key-0', 'key-1', 'key-2', 'key-0', 'key-1']);
  });

  test('refusals are counted by code and are no latency', async () => {
    let turn = 0;
    const target: Target = () => {
      turn += 1;
      if (turn % 2 === 0) return Promise.resolve();
      return Promise.reject(turn === 1 ? new Error('odd') : new MillraceError('ERR_MILLRACE_QUEUE_FULL', 'full'));
    };
    const sender = await senderTo([target], 100);
    const { failed, acknowledged, latency } = sender.takeCounts();
    assert.deepEqual(
      [...failed],
      [
        ['Error: odd', 1],
        ['ERR_MILLRACE_QUEUE_FULL', 4],
      ],
    );
    assert.deepEqual([acknowledged, latency.count], [5, 5]);
  });

  test('ends early when told to, and says what was not sent', async () => {
    const controller = new AbortController();
    const target: Target = async () => {
      controller.abort();
    };
    // One in flight: however late the loop is, it does not send all at once.
    const sender = await senderTo([target], 1_000, { maxInFlight: 1, signal: controller.signal });
    assert.ok(sender.unsent > 0 && sender.inFlight === 0);
  });
});
