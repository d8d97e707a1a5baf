/** What the program adds to each command: `--lock-timeout`, and the checks that all options pass. */
import { isDeepStrictEqual } from 'node:util';
import type { Command } from 'commander';
import { SERVER_URL } from '../command/addresses.ts';
import { waitForLocks } from '../command/engine.ts';
import { usageError } from '../command/usage.ts';
import { nearestName } from '../../errors/spelling.ts';
import { parseTimeout } from './arguments.ts';
import { interrupted } from './interruption.ts';

/** Call it once the command has its own options and the settings of the program. */
export function withCommonOptions(command: Command): Command {
  return withStrictOptions(withLockTimeout(command));
}

const WRITERS: ReadonlySet<string> = new Set(
  'ingest batch offsets feeds configure trim delete recover compact gc take-over load serve'.split(' '),
);
const LOCK_TIMEOUT_HELP = 'how long to wait for another writer of the directory, or "infinity" (default: 0)';

/** Adds the flag if the command is one that writes. */
function withLockTimeout(command: Command): Command {
  if (WRITERS.has(command.name())) command.option('--lock-timeout <duration>', LOCK_TIMEOUT_HELP, parseTimeout);
  return command.hook('preAction', () => {
    const { lockTimeout = 0, coordinator } = command.opts<{ lockTimeout?: number; coordinator?: string }>();
    if (lockTimeout > 0 && (coordinator !== undefined || SERVER_URL.test(command.args[0] ?? ''))) {
      throw usageError('--lock-timeout must not be used with a URL or --coordinator: only a directory has a lock');
    }
    waitForLocks(lockTimeout, interrupted);
  });
}

/** Refuses an option that the command does not know, and one that a later one would replace. */
function withStrictOptions(command: Command): Command {
  const given = new Map<string, unknown>();
  for (const option of command.options) {
    const name = option.attributeName();
    command.on(`option:${option.name()}`, () => {
      const value: unknown = command.getOptionValue(name);
      if (given.has(name) && !keeps(value, given.get(name))) {
        throw usageError(`--${option.name()} contradicts an earlier option: give only one value`);
      }
      given.set(name, value);
    });
  }
  return command.exitOverride((error) => {
    if (error.code !== 'commander.unknownOption') throw error;
    // What follows `=` may be a password.
    const flag = /'(-[^'=]*)/.exec(error.message)?.[1] ?? '';
    const flags = ['--help', ...command.options.flatMap(({ long }) => long ?? [])];
    const nearest = nearestName(flag, flags);
    const fix =
      nearest === flag
        ? ': it takes no value'
        : nearest === undefined
          ? `: ${command.name()} does not take it`
          : `: write ${nearest}`;
    throw usageError(`unknown option '${flag}'${fix}`);
  });
}

/** Options that add up have a list, which grows. */
function keeps(value: unknown, earlier: unknown): boolean {
  const areLists = Array.isArray(value) && Array.isArray(earlier);
  return isDeepStrictEqual(areLists ? value.slice(0, earlier.length) : value, earlier);
}
