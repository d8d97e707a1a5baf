/** One page from one run of `peers`. */
import { existsSync } from 'node:fs';
import type { Command } from '../benchmark.ts';
import { type OptionsOf, path, toggle, UsageError } from '../options.ts';
import { print, say, writeOutput } from '../output.ts';
import { COMMITTED_PEER_RESULTS, lastPeerResults, readPeerResults } from '../peers/results.ts';
import { reportPage } from './page.ts';

const FLAGS = {
  published: { ...toggle('show the published run, in bench/peers/results.json'), excludes: ['peers'] },
  peers: path('show the run that peers wrote to this file with --json'),
  out: path('output file', '.data/benchmarks.html'),
};

export const command: Command = {
  about: 'Builds a self-contained HTML page from your last run of peers or, if there is none, from the published one.',
  flags: FLAGS,
  run({ published, peers, out }: OptionsOf<typeof FLAGS>) {
    const results = peers ?? (published ? COMMITTED_PEER_RESULTS : lastOrPublished());
    if (!existsSync(results))
      throw new UsageError(`${results} is missing: write it with npm run bench -- peers --json`);
    writeOutput(out, reportPage(readPeerResults(results), results === COMMITTED_PEER_RESULTS));
    print(out);
  },
};

function lastOrPublished(): string {
  if (existsSync(lastPeerResults())) return lastPeerResults();
  say('this is the published run, from another machine: npm run bench -- peers makes one of your own');
  return COMMITTED_PEER_RESULTS;
}
