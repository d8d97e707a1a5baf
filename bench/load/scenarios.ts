/** Load tests that between them show what a machine is like. */
import type { LoadOptions } from '../../src/products/load/index.ts';

export interface Scenario {
  readonly name: string;
  readonly what: string;
  /** Records a second. */
  readonly rate: number;
  readonly seconds: number;
  readonly options: LoadOptions;
}

const SECONDS = 20;

export const SCENARIOS: readonly Scenario[] = [
  scenario('steady', 'one producer, one append per record, and a follower', 10_000),
  scenario('batches', 'a service that batches incoming records', 100_000, { batch: 64 }),
  scenario('ramp', 'a rising rate, to find where this machine saturates', 400_000, { profile: 'ramp', batch: 256 }),
  scenario('bursts', 'ten times the usual rate, a quarter of the time', 200_000, { profile: 'burst', batch: 64 }),
  scenario('publishers', '64 publishers on 1,000 streams', 10_000, { streams: 1_000, producers: 64, publishers: true }),
  scenario('followers', 'eight followers of one stream', 20_000, { followers: 8 }),
  scenario('compaction', 'merges and key compaction concurrent with appends', 50_000, {
    batch: 16,
    streams: 4,
    keys: 20_000,
    eagerCompaction: true,
  }),
];

function scenario(name: string, what: string, rate: number, options: LoadOptions = {}): Scenario {
  return { name, what, rate, seconds: SECONDS, options };
}

/** The same in one second at a tenth of the rate: shows that it works, and nothing else. */
export function quick(full: Scenario): Scenario {
  const options = full.options.profile === 'burst' ? { ...full.options, period: 1 } : full.options;
  return { ...full, options, seconds: 1, rate: full.rate / 10 };
}
