/** Options that have no effect stay accepted for the scripts that pass them, and get a warning. */
import type { Command } from 'commander';
import { warn } from './output.ts';

/** `reason` follows "is ignored". */
export function warnIgnored(flag: string, reason: string, json: true | undefined): void {
  warn(`${flag} is ignored ${reason}`, json === true);
}

/** Of an option that takes one value and is given several, only the last counts. */
export function warnOfRepeats(command: Command): Command {
  const values = new Map<string, Set<unknown>>();
  for (const option of command.options) {
    const given = new Set<unknown>();
    values.set(option.name(), given);
    command.on(`option:${option.name()}`, (text: unknown) => {
      if (!Array.isArray(command.getOptionValue(option.attributeName()))) given.add(text);
    });
  }
  return command.hook('preAction', () => {
    const json = command.getOptionValue('json') === true;
    for (const [name, { size }] of values) if (size > 1) warn(`--${name} is repeated: only the last one counts`, json);
  });
}
