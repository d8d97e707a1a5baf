/** One command of `millrace`, such as `read`. */
import { Command } from 'commander';

export class Subcommand extends Command {
  /** Shown under the help. */
  examples(...lines: readonly string[]): this {
    return this.addHelpText('after', `\nExamples:\n${lines.map((line) => `  ${line}`).join('\n')}`);
  }
}
