/** Tells `.ci/run` whether a part of the system suite is enough for the changes. If not, it says why and fails. */
import { changedPaths } from './changed-paths.mjs';
import { needsEverything } from './gate-tests.mjs';
import { ROOT } from './paths.mjs';

const changed = changedPaths(ROOT);
const reason = changed === undefined ? '.ci/passed names no known commit' : changed.find(needsEverything);
if (reason === undefined) console.log(`paths changed since the commit in .ci/passed: ${changed.length}`);
else {
  console.log(`all tests run, because ${reason}${changed === undefined ? '' : ' has changed'}`);
  process.exitCode = 1;
}
