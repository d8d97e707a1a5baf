/** Raft groups that each trim up to a recent entry while all others go on appending. */
import { rmSync } from 'node:fs';
import { open } from '../../src/index.ts';
import { takeTurns, type Setting, type Values, type Workload } from '../workload.ts';
import { storeDirectory } from './sizes.ts';

const STREAMS = 1_000;
const TRIMS = 200;
const TRIMS_QUICK = 10;
const ENTRIES: readonly string[] = ['an entry', 'another entry'];

export const trims: Workload = {
  name: 'trims',
  what: `${TRIMS} rounds of appends to ${STREAMS.toLocaleString('en-US')} streams, each followed by a trim`,
  baseline: 'millrace without the trims',
  figures: [
    { name: 'segments', unit: 'operations', better: 'lower', target: { subject: 'ratio', bound: 'at most', limit: 2 } },
    { name: 'time', unit: 'ms', better: 'lower', target: { subject: 'ratio', bound: 'at most', limit: 2 } },
  ],
  roundsMax: 5,
  prepare: async (setting) => ({
    round: takeTurns(
      () => measure(setting, false),
      () => measure(setting, true),
    ),
    close: () => Promise.resolve(),
  }),
};

async function measure(setting: Setting, withTrims: boolean): Promise<Values> {
  const dir = storeDirectory(setting);
  const store = await open(dir);
  try {
    const streams = await Promise.all(Array.from({ length: STREAMS }, (_, index) => store.stream(`group-${index}`)));
    const begun = performance.now();
    for (let round = 0; round < (setting.quick ? TRIMS_QUICK : TRIMS); round += 1) {
      const offsets = await Promise.all(streams.map((stream) => stream.appendMany(ENTRIES)));
      if (withTrims) await streams[round]!.trim(offsets[round]! + 1);
    }
    await store.flush();
    return { segments: store.stats().flush!.segments, time: performance.now() - begun };
  } finally {
    await store.close();
    rmSync(dir, { recursive: true });
  }
}
