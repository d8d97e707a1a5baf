import assert from 'node:assert/strict';
import { createHook } from 'node:async_hooks';
import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { before, describe, it } from 'node:test';
import { loadChecksum } from '../../src/codec/checksum.ts';
import type { DiskCall, DiskFault } from '../../src/testing/disk/calls.ts';
import { RingSupply } from '../../src/testing/simulated-environment.ts';
import { commandFor, replay, runCampaign, workloadOf } from './campaign.ts';
import { NO_FAULT, runFaultCase } from './disk-errors.ts';
import { type Counts, explore, newCounts } from './explore.ts';
import { runSharedCase } from './shared.ts';
import type { Mode } from './steps.ts';
import { assertReached, stepsDuring } from '../support/job-steps.ts';
import type { Fate } from '../support/ledger.ts';
import { shortOrLong, ONLY_IF_LONG } from '../support/length.ts';
import { SEED } from '../support/seed.ts';

/** An ordinary run takes a slice of it; `npm run test:faults` goes on for longer. */
const SLICE = { seed: SEED, seconds: Infinity, workloads: shortOrLong(2, 7) };
const CALLS_FAILED = 40;
const SHARED_SEEDS = 12;
/** What waits for nothing but the thread itself, as zstd's synchronous calls do. Files, timers and workers differ. */
const IN_THE_LOOP = ['PROMISE', 'Immediate', 'TickObject', 'Microtask', 'ZLIB'];

const liar = ({ operation }: DiskCall): DiskFault | undefined => (operation === 'sync' ? { lie: true } : undefined);

describe('a store on a disk that loses power', () => {
  before(loadChecksum);

  it('keeps all that was acknowledged, whatever the loss leaves, also when its recovery loses power', async () => {
    const { counts, failure } = await runCampaign(SLICE);
    assert.equal(failure, undefined, failure && commandFor(failure));
    const { states, opened, torn, duringRecovery, continued } = counts;
    assert.ok(torn > 0 && duringRecovery > 0 && continued > 0);
    // Another seed may draw no workload that compresses.
    if (SEED === 1) assert.ok(counts.tornWithBlocks > 0 && counts.tornCompressed < torn, 'raw and compressed writes');
    assert.ok(opened > 0 && opened < states, `${opened} of ${states} states were opened`);
  });

  it("goes on writing after a reader's sync of the manifest has failed", async (t) => {
    const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
    const hasFailed = () => mock.calls.some((call) => JSON.stringify(call.arguments).includes('MANIFEST_UNSYNCED'));
    const steps = [4, 5, 6, 9, 10, 12, 14];
    for (let call = 70; call < 100 && !hasFailed(); call += 1) {
      assert.ifError(await replay({ seed: 2_950_700_932, steps, plan: { call, choice: 3, sticky: false } }));
    }
    assert.ok(hasFailed(), "one of these calls is the reader's sync");
  });

  const skip = ONLY_IF_LONG;
  it(
    'does the same again with the same seed and as many workloads, however slow the machine is',
    { skip },
    async () => {
      const traces: bigint[] = [];
      let calls = 0;
      const stalls = (): undefined => {
        calls += 1;
        if (calls % 20 === 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
      };
      for (const faults of [{}, { onCall: stalls }]) {
        const { counts } = await runCampaign({ seed: 14, seconds: Infinity, workloads: 2, ...faults });
        traces.push(counts.trace);
      }
      assert.ok(calls > 200);
      assert.equal(traces[0], traces[1]);
    },
  );

  it('is found to have lost something when the disk lies about syncs, by a few steps that show it again', async () => {
    const faults = { onCall: liar };
    const { failure } = await runCampaign({ seed: 1, seconds: Infinity, workloads: 100, ...faults });
    assert.ok(failure !== undefined);
    assert.ok(failure.steps.length < workloadOf(failure.seed).steps.length);
    assert.ok((await replay(failure, faults)) instanceof Error);
    assert.equal(await replay(failure), undefined);
  });
});

describe('transfers between accounts', () => {
  before(loadChecksum);

  /** What the workload of each seed has to reach. If a seed no longer does, look for one that does. */
  const cases: readonly [string, number, Mode, (keyof Counts)[]][] = [
    ['in raw writes larger than a block', 174, 'local', ['transfersLarge', 'torn', 'duringRecovery']],
    ['in compressed writes and on a full ring', 86, 'local', ['tornWithBlocks', 'transfersQueued']],
    ['in compressed writes larger than a block', 22, 'local', ['transfersLarge', 'tornCompressed']],
    ['without a WAL and on a full ring', 118, 'diskless', ['transfersQueued']],
    ['without a WAL when larger than a block', 70, 'diskless', ['transfersLarge']],
  ];
  for (const [how, seed, mode, reached] of cases) {
    it(`keep their total after every power loss ${how}`, async () => {
      const [workload, counts] = [workloadOf(seed), newCounts()];
      assert.equal(workload.mode, mode);
      await explore({ seed, workload, counts, rings: new RingSupply() });
      for (const count of ['transfers', 'transfersRefused', ...reached] as const) assert.ok(counts[count] > 0, count);
    });
  }

  it('keep their total in a shared store whose requests are lost and repeated', async () => {
    const rings = new RingSupply();
    const met = new Set<Fate>();
    for (let seed = 1; seed <= SHARED_SEEDS; seed += 1) {
      for (const fate of (await runSharedCase({ seed, steps: 60, rings })).fates) met.add(fate);
    }
    assert.deepEqual(met, new Set(['acknowledged', 'refused', 'unknown']));
  });
});

describe('compaction in small steps', () => {
  before(loadChecksum);

  // If the seed no longer reaches every kind of step, look for one that does.
  it('keeps all that was acknowledged after every power loss', async (t) => {
    const [seed, reached] = [95, stepsDuring(t)];
    const counts = newCounts();
    await explore({ seed, workload: workloadOf(seed), counts, rings: new RingSupply() });
    assertReached(reached);
    assert.ok(counts.packedSyncs > 0, 'power was lost while packed chunks were written');
  });
});

describe('a workload that was reported wrongly', () => {
  before(loadChecksum);

  it('lets a reader beside the writer see what was there before the first change', async () => {
    const steps = [13, 15, 16, 18, 25];
    assert.deepEqual(
      steps.map((index) => workloadOf(229_383_725).steps[index]?.do),
      ['append', 'openSecond', 'crash', 'truncate', 'readBeside'],
      'the seed still draws these steps: else look for one that does',
    );
    assert.equal(await replay({ seed: 229_383_725, steps }), undefined);
  });
});

describe('a store on a disk that fails a call', () => {
  before(loadChecksum);

  it('waits out a long shortage of descriptors in a flush', async () => {
    const [seed, plan] = [1_024_947_105, { call: 179, choice: 1, sticky: true }];
    assert.ok((await runFaultCase({ seed, workload: workloadOf(seed), rings: new RingSupply(), plan })) > plan.call);
  });

  it('stops or goes on, tells by a code, tries no sync again, reads on, and has all that was acknowledged', async () => {
    const seed = 11;
    const whole = workloadOf(seed);
    const workload = { ...whole, steps: whole.steps.slice(0, 12) };
    const rings = new RingSupply();
    const calls = await runFaultCase({ seed, workload, rings, plan: NO_FAULT });
    assert.ok(calls > CALLS_FAILED);
    for (let index = 0; index < CALLS_FAILED; index += 1) {
      const plan = { call: Math.floor((index * calls) / CALLS_FAILED), choice: index, sticky: index % 2 === 0 };
      await runFaultCase({ seed, workload, rings, plan });
    }
  });
});

// Last, because its hook makes node:test follow every promise from then on, which is slow.
describe('a simulated store', () => {
  before(loadChecksum);

  it('takes nothing from the system: no time, no chance, nothing that is waited for outside of the event loop', async (t) => {
    const asked: string[] = [];
    const ask = (what: string) => () => {
      asked.push(`${what}: ${new Error().stack}`);
      return 0;
    };
    t.mock.method(Date, 'now', ask('Date.now'));
    t.mock.method(performance, 'now', ask('performance.now'));
    t.mock.method(Math, 'random', ask('Math.random'));
    t.mock.method(crypto, 'randomFillSync', (bytes: Uint8Array) => {
      ask('randomFillSync')();
      return bytes;
    });
    syncBuiltinESMExports();
    const kinds = new Set<string>();
    const hook = createHook({ init: (_id, kind) => void kinds.add(kind) }).enable();
    const rings = new RingSupply();
    const counts = newCounts();
    const isLate = (): boolean => counts.states > 40;
    for (const seed of [5, 6]) {
      const workload = workloadOf(seed);
      await explore({ seed, workload, counts, rings, isLate });
      await runFaultCase({ seed, workload, plan: { call: 60, choice: 1, sticky: false }, rings });
      await runSharedCase({ seed, steps: 20, rings });
    }
    hook.disable();
    t.mock.restoreAll();
    syncBuiltinESMExports();
    // The time of a call of `storeOffset` is for a database server's clock. The simulated coordinator does not read it.
    const isStamp = (call: string): boolean =>
      /^performance\.now.*Object\.monotonic.*\n.*SharedReferences\.store /s.test(call);
    assert.deepEqual(
      asked.filter((call) => !isStamp(call)),
      [],
    );
    assert.deepEqual(
      [...kinds].filter((kind) => !IN_THE_LOOP.includes(kind)),
      [],
    );
    assert.ok(counts.opened > 0 && kinds.has('PROMISE'));
  });
});
