/** `localhost:6455` is a valid directory name, so all that can be done about a forgotten `http://` is to warn. */
import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { warn } from './output.ts';

const HOST_AND_PORT = /^(?:[\w.-]{2,}|\[[\da-f:]+\]):\d{2,5}\/?$/i;

export function warnOfAddress(command: Command): void {
  const [text = ''] = command.args;
  if (command.registeredArguments[0]?.name() !== 'store' || !HOST_AND_PORT.test(text) || existsSync(text)) return;
  warn(`${text} is taken as a directory: for a server, use http://${text}`, command.getOptionValue('json') === true);
}
