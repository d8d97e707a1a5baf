/** Which suite a test file belongs to, by the start of its path below `test`. Unlisted files run in `npm test`. */
export const SUITES = {
  /** `npm run test:explore`: devices that fail or lose power. What they lose depends on the kernel's timing. */
  disks: ['kill/failing-disk.', 'kill/lost-journal.', 'kill/power-cut.'],
  /** `npm run test:system`: needs a service, a shell or a compiler, starts many processes, or simulates at length. */
  system: [
    'backup/',
    'bench/heat-death.',
    'bench/load.',
    'bench/sim/simulation.',
    'bench/start/start.',
    'cli/',
    'compaction/simulation.',
    'coordinator/postgres/',
    'deletion/postgres.',
    'docs/snippets.',
    'faults/campaign.',
    'kill/',
    'object/s3/certificates.',
    'object/s3/credentials.',
    'object/s3/real-server.',
    'object/s3/slow-link.',
    'package/',
    'server/',
    'store/descriptors.',
    'store/writer/fail-stop.',
    'store/ownership/fencing.',
    'store/directory/lock-methods.',
    'store/no-room.',
    'store/owner-s3.',
    'store/producers/kill.',
    'store/shared',
    'stress/',
    'support/services.',
  ],
};

/** The first suite that lists the compiled file, or `undefined`. */
export function suiteOf(file) {
  return Object.keys(SUITES).find((name) => SUITES[name].some((prefix) => isBelow(file, prefix)));
}

/** Entries that match no file: a test that has moved would otherwise change its suite unnoticed. */
export function staleEntries(files) {
  return Object.values(SUITES)
    .flat()
    .filter((prefix) => !files.some((file) => isBelow(file, prefix)));
}

function isBelow(file, prefix) {
  return file.startsWith(`dist/test/${prefix}`);
}
