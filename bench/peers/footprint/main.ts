/** `npm run bench:footprint`: what a small store and a store with many streams cost. */
import { machineFacts, machineText, requireDisk } from '../../../src/products/command/machine.ts';
import { writeResults } from '../../results.ts';
import { makeScratch } from '../../scratch.ts';
import { processorTicks, stealBetween } from '../../steal.ts';
import { ensurePackages, installedVersion } from '../packages.ts';
import { footprintText } from './output.ts';
import { FOOTPRINT_HELP, parsePlan, type Plan } from './plan.ts';
import { runPhases } from './rounds.ts';

const EXIT_USAGE = 2;

try {
  const plan = parsePlan(process.argv.slice(2));
  if (plan.help) process.stdout.write(FOOTPRINT_HELP);
  else await measure(plan);
} catch (error) {
  process.stderr.write(`npm run bench:footprint: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = EXIT_USAGE;
}

async function measure({ phases, streams, quick, json, dir: parent }: Plan): Promise<void> {
  const kinds = new Set(phases.flatMap(({ runs }) => runs.map(({ engine }) => engine.kind)));
  const packages = [...kinds].filter((kind) => kind !== 'millrace' && kind !== 'none');
  if (packages.length > 0) ensurePackages();
  const dir = makeScratch(parent, 'millrace-footprint-');
  requireDisk(dir);
  const started = new Date();
  const elapsed = (): number => (Date.now() - started.getTime()) / 60_000;
  const before = processorTicks();
  const series = await runPhases(phases, dir, (line) => process.stderr.write(`${elapsed().toFixed(1)} min: ${line}\n`));
  const steal = stealBetween(before, processorTicks());
  const machine = machineFacts(dir);
  const versions = packages.map((name) => `${name} ${installedVersion(name) ?? 'of an unknown version'}`);
  const minutes = elapsed();
  process.stdout.write(
    [
      machineText(machine),
      footprintText(series, streams),
      ...(versions.length === 0 ? [] : [`Peers: ${versions.join(', ')}.`]),
      `Steal time: ${steal === undefined ? 'unknown' : `${(steal * 100).toFixed(1)}% of all CPU time`}.`,
      `${minutes.toFixed(1)} minutes in total.`,
      ...(quick ? ['This was a quick run: it is only a smoke test, and its figures are meaningless.'] : []),
      '',
    ].join('\n'),
  );
  const command = ['npm run bench:footprint --', ...process.argv.slice(2)].join(' ');
  const facts = { startedAt: started.toISOString(), command, quick, machine, versions, steal, minutes };
  if (json !== undefined) writeResults(json, { kind: 'footprint', ...facts, series });
  if (series.some(({ failure }) => failure !== undefined)) process.exitCode = 1;
}
