/** `--lock-timeout`, for the commands that need a directory to themselves. */
import type { Command } from 'commander';
import { bareDurationWarning } from '../../units/quantities.ts';
import { SERVER_URL } from '../command/addresses.ts';
import { waitForLocks } from '../command/engine.ts';
import { parseTimeout } from './arguments.ts';
import { warnIgnored } from './ignored-options.ts';
import { interrupted } from './interruption.ts';
import { warn } from './output.ts';

interface Flags {
  readonly lockTimeout?: number;
  readonly coordinator?: string;
  readonly json?: true;
}

const WRITERS: ReadonlySet<string> = new Set(
  'ingest batch offsets feeds configure trim delete recover compact gc take-over load serve'.split(' '),
);
const HELP = 'how long to wait for another writer of the directory, or "infinity" (default: 0)';

/** Adds the flag if the command is one that writes. */
export function withLockTimeout(command: Command): Command {
  let text = '';
  if (WRITERS.has(command.name()))
    command.option('--lock-timeout <duration>', HELP, (given) => parseTimeout((text = given)));
  return command.hook('preAction', () => {
    const { lockTimeout = 0, coordinator, json } = command.opts<Flags>();
    waitForLocks(lockTimeout, interrupted);
    if (lockTimeout === 0) return;
    const warning = lockTimeout < Infinity ? bareDurationWarning('--lock-timeout', text) : undefined;
    if (warning !== undefined) warn(warning, json === true);
    if (coordinator !== undefined || SERVER_URL.test(command.args[0] ?? ''))
      warnIgnored('--lock-timeout', 'because only a directory has a lock', json);
  });
}
