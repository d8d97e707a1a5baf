#!/usr/bin/env node
/** The command `millrace`. */
import { checkRuntime } from '../../base/runtime.ts';
import { silence } from '../../errors/warnings.ts';
import { reportFailure } from './failure.ts';
import { endOnSignals } from './interruption.ts';
import { warn, watchOutput } from './output.ts';
import { commandOf, run } from './program.ts';
import { loadProgress } from './progress.ts';

endOnSignals();
watchOutput();
const args: readonly string[] = process.argv.slice(2);
silence('MILLRACE_MANIFEST_UNSYNCED', (text) => warn(`MILLRACE_MANIFEST_UNSYNCED: ${text}`, args.includes('--json')));
try {
  checkRuntime();
  await loadProgress();
  await run(args);
} catch (error) {
  // The arguments may be what is wrong, so they are not asked through the parser.
  process.exitCode = reportFailure(error, args.includes('--json'), commandOf(args));
}
