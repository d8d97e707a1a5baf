/** `--lock-timeout`, for the commands that need a directory to themselves. */
import type { Command } from 'commander';
import { SERVER_URL } from '../command/addresses.ts';
import { waitForLocks } from '../command/engine.ts';
import { usageError } from '../command/usage.ts';
import { parseTimeout } from './arguments.ts';
import { interrupted } from './interruption.ts';

interface Flags {
  readonly lockTimeout?: number;
  readonly coordinator?: string;
}

const WRITERS: ReadonlySet<string> = new Set(
  'ingest batch offsets feeds configure trim delete recover compact gc take-over load serve'.split(' '),
);
const HELP = 'how long to wait for another writer of the directory, or "infinity" (default: 0)';

/** Adds the flag if the command is one that writes. */
export function withLockTimeout(command: Command): Command {
  if (WRITERS.has(command.name())) command.option('--lock-timeout <duration>', HELP, parseTimeout);
  return command.hook('preAction', () => {
    const { lockTimeout = 0, coordinator } = command.opts<Flags>();
    if (lockTimeout > 0 && (coordinator !== undefined || SERVER_URL.test(command.args[0] ?? ''))) {
      throw usageError('--lock-timeout must not be used with a URL or --coordinator: only a directory has a lock');
    }
    waitForLocks(lockTimeout, interrupted);
  });
}
