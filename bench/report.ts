/** `npm run bench:report`: one page from one run of `npm run bench:peers`. */
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { COMMITTED_PEER_RESULTS, makeDirectory } from './options.ts';
import { readPeerResults } from './peers/results.ts';
import { reportPage } from './report/page.ts';

const HELP = `usage: npm run bench:report -- [options]

Builds a self-contained HTML page from one run of npm run bench:peers.

  --peers <file>  results of npm run bench:peers (default bench/peers/results.json)
  --out <file>    output file (default .data/benchmarks.html)
  --bench <file>  ignored
`;
const EXIT_USAGE = 2;

try {
  const { values } = parseArgs({
    options: {
      bench: { type: 'string' },
      peers: { type: 'string', default: COMMITTED_PEER_RESULTS },
      out: { type: 'string', default: '.data/benchmarks.html' },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.bench !== undefined) process.stderr.write('--bench is ignored: the page shows one run of bench:peers\n');
  if (values.help) process.stdout.write(HELP);
  else writeReport(values.peers, resolve(values.out));
} catch (error) {
  process.stderr.write(`npm run bench:report: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = EXIT_USAGE;
}

function writeReport(peersPath: string, outPath: string): void {
  if (!existsSync(peersPath)) throw new Error(`${peersPath} is missing: write it with npm run bench:peers -- --json`);
  const page = reportPage(readPeerResults(peersPath));
  makeDirectory(dirname(outPath));
  writeFileSync(outPath, page);
  process.stdout.write(`${outPath}\n`);
}
