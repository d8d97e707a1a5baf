/**
 * Test files that start servers, a browser or a package manager, kill processes by the dozen, or simulate months. They
 * are half of all the time that tests take, so `npm test` leaves them to `npm run test:system`.
 */
export const SYSTEM_TESTS = [
  'backup/kill.test.js',
  'backup/killed-restore.test.js',
  'bench/heat-death.test.js',
  'bench/sim/simulation.test.js',
  'bench/start/start.test.js',
  'cli/full-disk.test.js',
  'compaction/simulation.test.js',
  'coordinator/postgres/concurrency.test.js',
  'coordinator/postgres/contract.test.js',
  'coordinator/postgres/differential.test.js',
  'coordinator/postgres/errors.test.js',
  'coordinator/postgres/faults.test.js',
  'coordinator/postgres/scale.test.js',
  'coordinator/postgres/schema.test.js',
  'faults/campaign.test.js',
  'kill/failing-disk.test.js',
  'kill/faults.test.js',
  'kill/kill.test.js',
  'kill/lost-journal.test.js',
  'kill/steps.test.js',
  'kill/workers.test.js',
  'object/s3/real-server.test.js',
  'package/package.test.js',
  'server/dashboard.test.js',
  'store/shared-s3.test.js',
  'store/shared.test.js',
].map((file) => `dist/test/${file}`);
