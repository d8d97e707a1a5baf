/** `npm run bench:report`: one page from one run of `npm run bench:peers`. */
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { COMMITTED_PEER_RESULTS, lastPeerResults, makeDirectory } from './options.ts';
import { readPeerResults } from './peers/results.ts';
import { reportPage } from './report/page.ts';

const HELP = `usage: npm run bench:report -- [options]

Builds a self-contained HTML page from your last run of npm run bench:peers or, if you have made none, from the
published one.

  --published     show the published run, in bench/peers/results.json
  --peers <file>  show the run that npm run bench:peers -- --json wrote to this file
  --out <file>    output file (default .data/benchmarks.html)
  --bench <file>  ignored
`;
const EXIT_USAGE = 2;

try {
  const { values } = parseArgs({
    options: {
      bench: { type: 'string' },
      peers: { type: 'string' },
      published: { type: 'boolean', default: false },
      out: { type: 'string', default: '.data/benchmarks.html' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.bench !== undefined) process.stderr.write('--bench is ignored: the page shows one run of bench:peers\n');
  if (values.published && values.peers !== undefined) throw new Error('pass either --published or --peers');
  if (values.help) process.stdout.write(HELP);
  else writeReport(values.peers ?? defaultResults(values.published), resolve(values.out));
} catch (error) {
  process.stderr.write(`npm run bench:report: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = EXIT_USAGE;
}

function defaultResults(isPublished: boolean): string {
  if (isPublished) return COMMITTED_PEER_RESULTS;
  if (existsSync(lastPeerResults())) return lastPeerResults();
  process.stderr.write('this is the published run, from another machine: npm run bench:peers makes one of your own\n');
  return COMMITTED_PEER_RESULTS;
}

function writeReport(peersPath: string, outPath: string): void {
  if (!existsSync(peersPath)) throw new Error(`${peersPath} is missing: write it with npm run bench:peers -- --json`);
  const page = reportPage(readPeerResults(peersPath), resolve(peersPath) === COMMITTED_PEER_RESULTS);
  makeDirectory(dirname(outPath));
  writeFileSync(outPath, page);
  process.stdout.write(`${outPath}\n`);
}
