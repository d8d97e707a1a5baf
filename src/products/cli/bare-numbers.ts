/** A number without a unit keeps its meaning for scripts, so all that can be done about a forgotten unit is to warn. */
import type { Command } from 'commander';
import { warn } from './output.ts';

type Judge = (name: string, text: string) => string | undefined;

/**
 * `judges` by the long name of an option. Warns once all arguments are accepted, before the command does anything, and
 * sets the option `unitless` to the names that it warned of, if there are any.
 */
export function warnOfBareNumbers(command: Command, judges: Readonly<Record<string, Judge>>): Command {
  const warnings = new Map<string, string | undefined>();
  for (const [name, judge] of Object.entries(judges)) {
    command.on(`option:${name}`, (text: string) => warnings.set(name, judge(`--${name}`, text)));
  }
  return command.hook('preAction', () => {
    const unitless: string[] = [];
    for (const [name, text] of warnings) {
      if (text === undefined) continue;
      warn(text, command.getOptionValue('json') === true);
      unitless.push(name);
    }
    if (unitless.length > 0) command.setOptionValue('unitless', unitless);
  });
}
