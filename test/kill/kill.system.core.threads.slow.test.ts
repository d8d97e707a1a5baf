import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AFTER_EACH_STEP, runCampaign } from './campaign.ts';
import { chooseWeapon, whyNoTracer } from './moment.ts';
import { workloadNamed, WORKLOADS } from './workloads.ts';
import { shortOrLong } from '../support/length.ts';
import { countOpenFiles } from '../support/open-files.ts';
import { SEED } from '../support/seed.ts';

const WITH_FEEDS = Object.keys(WORKLOADS).filter((name) => workloadNamed(name).feeds === true);
/** The short form has the actors of the narrower workloads in `everything`. */
const OTHERS = shortOrLong(
  ['everything', 'lanes', 'creations', 'no WAL', 'transfers', 'large transfers'],
  Object.keys(WORKLOADS).filter((name) => !WITH_FEEDS.includes(name)),
);
/** Two of each workload; `npm run test:kill` goes on for longer. */
const KILLS_PER_STORE = 2;
const KILLS: number = KILLS_PER_STORE * OTHERS.length;

test('a process killed at any moment loses nothing that it was told is durable', async (t) => {
  const { weapon, reason } = chooseWeapon();
  if (reason !== undefined) t.diagnostic(reason);
  const descriptors = countOpenFiles();
  const options = {
    seed: SEED,
    seconds: Infinity,
    byProgress: true,
    among: OTHERS,
    kills: KILLS,
    killsPerStore: KILLS_PER_STORE,
    weapon,
  };
  const { atOperations, compressed, records, transfers } = await runCampaign(options);
  assert.equal(atOperations, weapon === 'shim' ? KILLS / 2 : 0);
  assert.ok(records > 0);
  // Another seed may kill the tellers before they have come so far.
  if (SEED === 1) assert.ok(transfers.large > 0 && transfers.refused > 0, JSON.stringify(transfers));
  assert.ok(compressed > 0, 'kills left compressed blocks');
  assert.ok(countOpenFiles() <= descriptors + 3, 'opening after a kill leaves no descriptor behind');
});

test('a process killed while it compacts in small steps loses nothing', async () => {
  const { records, packed } = await runCampaign({ ...AFTER_EACH_STEP, seed: SEED });
  assert.ok(records > 0);
  assert.ok(packed > 0, 'kills left packed chunks with Bloom filters');
});

test('after a kill, feeds have the records of their streams at the positions that followers saw', async () => {
  for (const [index, workload] of WITH_FEEDS.entries()) {
    const moments = [{ acknowledgements: 4, of: 'consumed' }] as const;
    const options = {
      seed: SEED + index,
      seconds: Infinity,
      byProgress: true,
      kills: index === 0 ? 2 : 1,
      killsPerStore: 2,
      moments,
    };
    assert.ok((await runCampaign({ ...options, workloads: [workload] })).records > 0);
  }
});

const noTracer = whyNoTracer() ?? false;

test('where there is no compiler, strace kills at an operation', { skip: noTracer }, async () => {
  const options = {
    seed: SEED,
    seconds: Infinity,
    byProgress: true,
    kills: 1,
    every: 5,
    workloads: ['groups'],
    weapon: 'strace',
  } as const;
  const { kills, atOperations } = await runCampaign(options);
  assert.equal(atOperations, kills);
});
