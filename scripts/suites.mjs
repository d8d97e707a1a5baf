/** Which suite a test file belongs to, by the start of its path below `test`. */
import { QUICK } from './quick-tests.mjs';
import { LONG, NO_THREADS, REAL_THREADS } from './test-needs.mjs';

export const SUITES = {
  /** `npm test`. */
  quick: QUICK,
  /** `npm run test:explore`: devices that fail or lose power. What they lose depends on the kernel's timing. */
  disks: ['kill/failing-disk.', 'kill/lost-journal.', 'kill/power-cut.'],
  /**
   * `npm run test:system`: needs a service, a shell or a compiler, starts many processes or threads, simulates at
   * length, or tests a benchmark or a tool of the tests.
   */
  system: [
    'append/backpressure.',
    'append/caller-model.',
    'append/withdrawal.',
    'backup/',
    'bench/',
    'bits/whole-store.',
    'cli/',
    'compaction/feeds/ageing.',
    'compaction/memory.',
    'compaction/simulation.',
    'compaction/view-scale.',
    'consume/system/',
    'coordinator/manifest-damage.',
    'coordinator/manifest-swap.',
    'coordinator/postgres/',
    'deletion/embedded.',
    'deletion/postgres.',
    'docs/custom-backends.',
    'docs/raft-log.',
    'docs/snippets.',
    'examples/',
    'faults/',
    'kafka/clients/',
    'kafka/commits/log.',
    'kafka/commits/mirrors.',
    'kafka/long-lists.',
    'kill/',
    'object/s3/certificates.',
    'object/s3/connections.',
    'object/s3/credentials.',
    'object/s3/hanging.',
    'object/s3/outages.',
    'object/s3/real-server.',
    'object/s3/slow-link.',
    'package/',
    'read/batch-memory.',
    'read/collections.',
    'read/overtaken-readers.',
    'read/reading-backwards.',
    'read/reading-from-gaps.',
    'replica/',
    'server/',
    'store/attaching.',
    'store/config/geometry.',
    'store/config/store-memory.',
    'store/descriptors.',
    'store/directory/lock-methods.',
    'store/directory/lock-succession.',
    'store/directory/lock-timeout.',
    'store/directory/lock-waiters.',
    'store/directory/lock.',
    'store/full-disk.',
    'store/full-heap.',
    'store/model.',
    'store/no-room.',
    'store/open-limit.',
    'store/open/cache-budget.',
    'store/open/second-argument.',
    'store/owner-s3.',
    'store/ownership/fencing.',
    'store/ownership/non-owner.',
    'store/producers/kill.',
    'store/producers/producers.',
    'store/producers/unconfirmed-tracking.',
    'store/recovery/killed-before-sync.',
    'store/recovery/salvage.',
    'store/released-streams.',
    'store/shared',
    'store/space/first-step.',
    'store/threads/thread-limit.',
    'store/threads/worker-death.',
    'store/wal-compression.',
    'store/wal-trims.',
    'store/writer/diskless-batches.',
    'store/writer/fail-stop.',
    'stream/headers.',
    'stream/metadata.',
    'stress/',
    'support/',
    'tracking/exit-flush.',
    'tracking/overtaken.',
    'tracking/publishers.',
    'tracking/rival-publishers.',
    'tracking/tracking-policy.',
    'transfers/',
    'wal/alternating-recovery.',
    'wal/history.',
  ],
  /** `npm run test:engine`: all other files. They need only Node. */
  engine: [''],
};

/** The first suite that lists the file. */
export function suiteOf(file) {
  return Object.keys(SUITES).find((name) => isListed(file, SUITES[name]));
}

/** Entries that match no file: a test that has moved would otherwise change its suite or lose its threads unnoticed. */
export function staleEntries(files, more) {
  return [...Object.values(SUITES), LONG, NO_THREADS, REAL_THREADS, more]
    .flat()
    .filter((prefix) => !files.some((file) => isBelow(file, prefix)));
}

export function isListed(file, prefixes) {
  return prefixes.some((prefix) => isBelow(file, prefix));
}

function isBelow(file, prefix) {
  return file.startsWith(`test/${prefix}`);
}
