/** A command refuses an option that it does not know, and one that a later one would replace. */
import { isDeepStrictEqual } from 'node:util';
import type { Command } from 'commander';
import { nearestName } from '../../errors/spelling.ts';
import { usageError } from '../command/usage.ts';

/** Call it once the command has all its options and the settings of the program. */
export function withStrictOptions(command: Command): Command {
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
    const fix = nearest === flag ? ': it takes no value' : nearest === undefined ? '' : `: write ${nearest}`;
    throw usageError(`unknown option '${flag}'${fix}`);
  });
}

/** Options that add up have a list, which grows. */
function keeps(value: unknown, earlier: unknown): boolean {
  const areLists = Array.isArray(value) && Array.isArray(earlier);
  return isDeepStrictEqual(areLists ? value.slice(0, earlier.length) : value, earlier);
}
