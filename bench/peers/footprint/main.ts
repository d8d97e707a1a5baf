/** What a small store and a store with many streams cost. */
import { benchmark, type Command } from '../../benchmark.ts';
import { print, say } from '../../output.ts';
import { ensurePackages, installedVersion } from '../packages.ts';
import { footprintText } from './output.ts';
import { FOOTPRINT_FLAGS, phasesOf } from './plan.ts';
import { runPhases } from './rounds.ts';

export const command: Command = benchmark({
  about: `Measures the disk, memory and start-up time of a small store and of one with many streams, beside lmdb and
SQLite.
On Linux, the memory workloads measure peak RSS under load, in three rounds, or five for memory-devices.
memory-inbox needs wrk.`,
  flags: FOOTPRINT_FLAGS,
  async run(options, { dir }) {
    const phases = phasesOf(options);
    const kinds = new Set(phases.flatMap(({ runs }) => runs.map(({ engine }) => engine.kind)));
    const packages = [...kinds].filter((kind) => kind !== 'millrace' && kind !== 'none');
    if (packages.length > 0) ensurePackages();
    const series = await runPhases(phases, dir, say);
    const versions = packages.map((name) => `${name} ${installedVersion(name) ?? 'of an unknown version'}`);
    print(footprintText(series, options.streams));
    if (versions.length > 0) print(`Peers: ${versions.join(', ')}.`);
    if (series.some(({ failure }) => failure !== undefined)) process.exitCode = 1;
    return { kind: 'footprint', versions, series };
  },
});
