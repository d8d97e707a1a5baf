/** Every peer does the same work, in rounds, each run in a process of its own. */
import { dirname, join } from 'node:path';
import { benchmark, type Command, type Run } from '../benchmark.ts';
import { chosen, UsageError } from '../options.ts';
import { print, say, writeJson } from '../output.ts';
import { CHECKOUT } from '../paths.ts';
import { millraceVersion } from '../provenance.ts';
import { summariseSteal } from '../steal.ts';
import { allPeers } from './adapters.ts';
import { writePool } from './corpora.ts';
import { workloadAbsence } from './http/workloads.ts';
import type { PeerWorkload } from './job.ts';
import { ADDED_MEMORY } from './live-heap.ts';
import { writeLogs, writeOwnLogs } from './logs/input.ts';
import { LOGS } from './logs/workloads.ts';
import { PEER_FLAGS, type PeerBenchOptions, PUBLISHED_ROUNDS } from './options.ts';
import { peerResultsText } from './output.ts';
import { ownWorkloads } from './own-workloads.ts';
import { ensurePackages, installedVersion } from './packages.ts';
import { AGAINST, type Peer } from './peer.ts';
import { LOOKED_UP_MAX, readRecordFile } from './record-file.ts';
import { buildRelease, LAST_RELEASE } from './release.ts';
import {
  type AbsentPeer,
  COMMITTED_HEAP_RESULTS,
  COMMITTED_PEER_RESULTS,
  lastPeerResults,
  PEER_RESULTS_VERSION,
  type PeerDescription,
  type PeerResults,
} from './results.ts';
import { runRounds } from './rounds.ts';
import { absenceOf, programVersion } from './servers/program.ts';
import { ingestSeconds, lengthText, recordsFor, takesPart, workloadsFor } from './workloads.ts';

export const command: Command = benchmark({
  about: `Compares millrace with other storage engines and a raw-disk baseline, using the same records, in-flight
limits and machine. The engines take turns in rotating order, and each run has its own process. The results are saved
for npm run bench -- report. Relative paths start at the checkout, except that of --records, which starts where you
are.`,
  flags: PEER_FLAGS,
  async run(options, run) {
    const { records, field, judged, publish, rounds } = options;
    if (publish && rounds < PUBLISHED_ROUNDS)
      throw new UsageError(`--publish needs ${PUBLISHED_ROUNDS} rounds or more`);
    if (field !== undefined && records === undefined) throw new UsageError('--field needs --records');
    if (field === undefined && records !== undefined && options.only.includes(LOGS.name))
      throw new UsageError('with --records, --only logs needs --field: the field to look up');
    const keptMax = field === undefined ? undefined : LOOKED_UP_MAX;
    const file = records === undefined ? undefined : await readRecordFile(records, say, keptMax);
    const pool = join(run.dir, 'records');
    if (file !== undefined) writePool(pool, file.records);
    const wanted = workloadsFor(options, file && ownWorkloads(pool, file.meanBytes, field));
    if (wanted.includes(LOGS)) writeLogs(run.dir, recordsFor(LOGS, options));
    else if (wanted.some(({ kind }) => kind === 'logs')) writeOwnLogs(run.dir, file!.kept.splice(0), field!);
    let { against } = options;
    if (judged && !publish) against ??= buildRelease(CHECKOUT, LAST_RELEASE, dirname(run.dir), say);
    const results = { ...(await comparePeers({ ...options, against }, wanted, run)), records: file?.summary };
    print(peerResultsText(results));
    save(results, options);
    return results;
  },
});

function save(results: PeerResults, { publish, heapBytes }: PeerBenchOptions): void {
  writeJson(lastPeerResults(), results);
  say(`saved in ${lastPeerResults()}, which npm run bench -- report shows as a page`);
  const hasFailed = results.workloads.some(({ rows }) => rows.some(({ failure }) => failure !== undefined));
  if (hasFailed) process.exitCode = 1;
  if (publish && hasFailed) say('not published, because a run has failed');
  else if (publish) writeJson(heapBytes === undefined ? COMMITTED_PEER_RESULTS : COMMITTED_HEAP_RESULTS, results);
}

async function comparePeers(
  options: PeerBenchOptions,
  wanted: readonly PeerWorkload[],
  { dir, facts }: Run,
): Promise<PeerResults> {
  const workloads = wanted.filter((workload) => workloadAbsence(workload) === undefined);
  const all = allPeers(options.against);
  const named = chosen(all, options.peers);
  const asked = all
    .filter((peer) => named.includes(peer) || peer.name === AGAINST)
    .filter((peer) => workloads.some((workload) => takesPart(peer, workload, options)));
  if (asked.some(({ packages }) => packages.length > 0)) ensurePackages();
  const absent = [
    ...wanted.map((workload) => ({ name: workload.name, reason: workloadAbsence(workload) })),
    ...asked.map(({ name, program, absence }) => ({ name, reason: absence?.() ?? absenceOf(program) })),
  ].filter((item): item is AbsentPeer => item.reason !== undefined);
  for (const { name, reason } of absent) say(`skipping ${name}: ${reason}`);
  if (options.publish && absent.length > 0) throw new Error('--publish needs every workload and engine');
  const peers = asked.filter(({ name }) => absent.every((peer) => peer.name !== name));
  const started = Date.now();
  const descriptions = peers.map((peer) => describe(peer, options));
  const rows = await runRounds(options, peers, workloads, dir);
  return {
    version: PEER_RESULTS_VERSION,
    kind: 'peers',
    ...facts,
    steal: summariseSteal(
      [...rows].flatMap(([workload, its]) => its.map(({ peer, steal }) => ({ name: `${workload} (${peer})`, steal }))),
    ),
    seconds: ingestSeconds(options),
    lengths: lengthText(options),
    minutes: (Date.now() - started) / 60_000,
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
  { name, packages, program, version, guarantee, durable }: Peer,
  { against }: PeerBenchOptions,
): PeerDescription {
  const versions = [
    ...packages.map((used) => `${used} ${installedVersion(used) ?? 'of an unknown version'}`),
    ...(program === undefined ? [] : [programVersion(program)]),
    ...(version === undefined ? [] : [version()]),
    ...(name.startsWith('millrace') ? [millraceVersion(name === AGAINST ? against : undefined)] : []),
  ];
  return { name, versions: versions.join(', '), guarantee, durable };
}
