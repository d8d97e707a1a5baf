/** `npm run bench:peers`: every peer does the same work, in rounds, each run in a process of its own. */
import { mkdtempSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { machineFacts, requireDisk } from '../../src/products/command/machine.ts';
import { COMMITTED_HEAP_RESULTS, COMMITTED_PEER_RESULTS, lastPeerResults, makeDirectory } from '../options.ts';
import { commandOf, millraceVersion } from '../provenance.ts';
import { writeResults } from '../results.ts';
import { summariseSteal } from '../steal.ts';
import { allPeers } from './adapters.ts';
import { writePool } from './corpora.ts';
import { workloadAbsence } from './http/workloads.ts';
import { ADDED_MEMORY } from './live-heap.ts';
import { chosen, parsePeerOptions, PEER_HELP, type PeerBenchOptions } from './options.ts';
import { peerResultsText } from './output.ts';
import { ownWorkloads } from './own-workloads.ts';
import { ensurePackages, installedVersion } from './packages.ts';
import { AGAINST, type Peer } from './peer.ts';
import { readRecordFile } from './record-file.ts';
import { buildRelease, LAST_RELEASE } from './release.ts';
import { type AbsentPeer, PEER_RESULTS_VERSION, type PeerDescription, type PeerResults } from './results.ts';
import { runRounds } from './rounds.ts';
import { absenceOf, programVersion } from './servers/program.ts';
import { ingestSeconds, lengthText, type PeerWorkload, takesPart, workloadsFor } from './workloads.ts';
import { CHECKOUT } from '../paths.ts';

const EXIT_FAILED = 1;
const EXIT_USAGE = 2;
const say = (text: string): void => void process.stderr.write(`npm run bench:peers: ${text}\n`);

try {
  const options = parsePeerOptions(process.argv.slice(2));
  if (options.help) process.stdout.write(PEER_HELP);
  else await run(withReference(options));
} catch (error) {
  say(error instanceof Error ? error.message : String(error));
  process.exitCode = EXIT_USAGE;
}

function withReference(options: PeerBenchOptions): PeerBenchOptions {
  if (!options.judged || options.publish || options.against !== undefined) return options;
  return { ...options, against: buildRelease(CHECKOUT, LAST_RELEASE, makeDirectory(options.dir), say) };
}

async function run(options: PeerBenchOptions): Promise<void> {
  const file = options.records === undefined ? undefined : await readRecordFile(options.records, say);
  const signal = interruption();
  const dir = mkdtempSync(join(makeDirectory(options.dir), 'millrace-peers-'));
  process.once('exit', () => rmSync(dir, { recursive: true, force: true, maxRetries: 5 }));
  requireDisk(dir);
  const pool = join(dir, 'records');
  if (file !== undefined) writePool(pool, file.records);
  const wanted = workloadsFor(options, file && ownWorkloads(pool, file.meanBytes));
  const results = { ...(await comparePeers(options, wanted, dir, signal)), records: file?.summary };
  process.stdout.write(peerResultsText(results));
  save(results, options);
}

function save(results: PeerResults, { json, publish, heapBytes }: PeerBenchOptions): void {
  makeDirectory(dirname(lastPeerResults()));
  writeResults(lastPeerResults(), results);
  say(`saved in ${lastPeerResults()}, which npm run bench:report shows as a page`);
  if (json !== undefined) {
    makeDirectory(dirname(json));
    writeResults(json, results);
  }
  const hasFailed = results.workloads.some(({ rows }) => rows.some(({ failure }) => failure !== undefined));
  if (hasFailed) process.exitCode = EXIT_FAILED;
  if (publish && hasFailed) say('not published, because a run has failed');
  else if (publish) writeResults(heapBytes === undefined ? COMMITTED_PEER_RESULTS : COMMITTED_HEAP_RESULTS, results);
}

async function comparePeers(
  options: PeerBenchOptions,
  wanted: readonly PeerWorkload[],
  dir: string,
  signal: AbortSignal,
): Promise<PeerResults> {
  const workloads = wanted.filter((workload) => workloadAbsence(workload) === undefined);
  const all = allPeers(options.against);
  const named = chosen(all, options.peers);
  const asked = all
    .filter((peer) => named.includes(peer) || peer.name === AGAINST)
    .filter((peer) => workloads.some((workload) => takesPart(peer, workload, options)));
  ensurePackages();
  const absent = [
    ...wanted.map((workload) => ({ name: workload.name, reason: workloadAbsence(workload) })),
    ...asked.map(({ name, program }) => ({ name, reason: absenceOf(program) })),
  ].filter((item): item is AbsentPeer => item.reason !== undefined);
  for (const { name, reason } of absent) say(`skipping ${name}: ${reason}`);
  if (options.publish && absent.length > 0) throw new Error('--publish needs every workload and engine');
  const peers = asked.filter(({ name }) => absent.every((peer) => peer.name !== name));
  const started = new Date();
  const descriptions = peers.map((peer) => describe(peer, options));
  const rows = await runRounds(options, peers, workloads, dir, signal);
  return {
    version: PEER_RESULTS_VERSION,
    kind: 'peers',
    startedAt: started.toISOString(),
    command: commandOf('bench:peers', process.argv.slice(2)),
    quick: options.quick,
    machine: machineFacts(dir),
    steal: summariseSteal(
      [...rows].flatMap(([workload, its]) => its.map(({ peer, steal }) => ({ name: `${workload} (${peer})`, steal }))),
    ),
    seconds: ingestSeconds(options),
    lengths: lengthText(options),
    minutes: (Date.now() - started.getTime()) / 60_000,
    peers: descriptions,
    absent,
    workloads: workloads.map(({ name, what, figures }) => ({
      name,
      what,
      figures: options.heapBytes === undefined ? figures : [...figures, ADDED_MEMORY],
      rows: rows.get(name)!,
    })),
  };
}

function describe(
  { name, packages, program, guarantee, durable }: Peer,
  { against }: PeerBenchOptions,
): PeerDescription {
  const versions = [
    ...packages.map((used) => `${used} ${installedVersion(used) ?? 'of an unknown version'}`),
    ...(program === undefined ? [] : [programVersion(program)]),
    ...(name.startsWith('millrace') ? [millraceVersion(name === AGAINST ? against : undefined)] : []),
  ];
  return { name, versions: versions.join(', '), guarantee, durable };
}

/** Servers and files of a run that is broken off do not stay behind. */
function interruption(): AbortSignal {
  const controller = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM'] as const) {
    process.once(name, () => {
      controller.abort(new Error(`interrupted by ${name}`));
    });
  }
  return controller.signal;
}
