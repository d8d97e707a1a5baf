/** `npm run bench -- NAME`: lists the benchmarks, or runs one. Exits with 1 if it fails, and 2 on wrong usage. */
import { messageOf } from '../src/base/any-error.ts';
import { pairs } from '../src/products/command/text.ts';
import type { Command } from './benchmark.ts';
import { helpOf, parseFlags, UsageError } from './options.ts';
import { commandOf } from './provenance.ts';

type Entry = readonly [summary: string, load: () => Promise<{ command: Command }>];

const COMMANDS = new Map<string, Entry>([
  ['engine', ['appends, scans and recovery, beside a copy and a synced write', () => import('./engine/main.ts')]],
  ['peers', ['the same work in millrace and in other storage engines', () => import('./peers/main.ts')]],
  ['sweep', ['every way to append, by the size of records and calls', () => import('./sweep/main.ts')]],
  ['upkeep', ['bulk appends while merges and packing run, beside lmdb', () => import('./upkeep/main.ts')]],
  ['report', ['a page of the last run of peers', () => import('./report/main.ts')]],
  ['footprint', ['disk, memory and start-up time', () => import('./peers/footprint/main.ts')]],
  ['ageing', ['many small streams as they grow old, beside SQLite', () => import('./ageing/main.ts')]],
  ['objects', ['merges, key compaction, coordinators and time filters', () => import('./objects/main.ts')]],
  ['packing', ['the bytes that zstd saves, and its cost to appends and reads', () => import('./packing/main.ts')]],
  ['feeds', ['what a feed costs its writers and its readers', () => import('./feeds/main.ts')]],
  ['consume', ['jobs, beside BullMQ and plainjob', () => import('./consume/main.ts')]],
  ['replica', ['the CPU time that a replica adds', () => import('./replica/main.ts')]],
  ['shared', ['a shared store, beside a plain INSERT', () => import('./shared/main.ts')]],
  ['http', ['the HTTP server under wrk', () => import('./http/main.ts')]],
  ['kafka', ['the Kafka listener', () => import('./kafka/main.ts')]],
  ['text', ['CSV, JSON and Parquet in and out, beside sqlite3 and DuckDB', () => import('./text/main.ts')]],
  ['load', ['latency at set rates, with plots', () => import('./load/main.ts')]],
  ['heat-death', ['a simulated week of offset commits', () => import('./heat-death/main.ts')]],
  ['sim', ['the simulated cost of compaction on S3', () => import('./sim/main.ts')]],
  ['start', ['the demo of npm start: ingest, kill, recover and verify', () => import('./start/main.ts')]],
]);
const USAGE = `usage: npm run bench -- NAME [options]

${pairs([...COMMANDS].map(([name, [summary]]) => [`  ${name}`, summary]))}
npm run bench -- NAME --help lists the options.
`;

const [name = '--help', ...args] = process.argv.slice(2);
const entry = COMMANDS.get(name);
if (entry !== undefined) await run(entry);
else if (name === '--help' || name === '-h') process.stdout.write(USAGE);
else {
  const problem = name.startsWith('-') ? 'the name of a benchmark must come before' : 'there is no benchmark';
  process.stderr.write(`npm run bench: ${problem} ${JSON.stringify(name)}\n${USAGE}`);
  process.exitCode = 2;
}

async function run([, load]: Entry): Promise<void> {
  const label = name === 'start' ? 'npm start' : `npm run bench -- ${name}`;
  const usage = `usage: ${label}${name === 'start' ? ' --' : ''} [options]`;
  const { command } = await load();
  try {
    if (args.includes('--help') || args.includes('-h'))
      process.stdout.write(`${usage}\n\n${command.about}\n\n${helpOf(command.flags)}`);
    else await command.run(parseFlags(command.flags, args), commandOf([name, ...args]));
  } catch (error) {
    const isUsage = error instanceof UsageError;
    process.stderr.write(`${label}: ${messageOf(error)}\n${isUsage ? `${usage}, which --help lists\n` : ''}`);
    process.exitCode = isUsage ? 2 : 1;
  }
}
