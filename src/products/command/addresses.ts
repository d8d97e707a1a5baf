/** Tells the directory of a store from the URL of a server. */
import { InvalidArgumentError } from 'commander';
import { isDirectoryPath } from '../../errors/argument-checks.ts';
import { toPath } from '../../units/values.ts';
import { usageError } from './usage.ts';

export const SERVER_URL: RegExp = /^https?:\/\//i;

const HOST_AND_PORT = /^(?:[\w.-]{2,}|\[[\da-f:]+\]):\d{2,5}\/?$/i;

/** A path or a file URL. */
export function parseDirectory(given: string): string {
  const text = toPath('the directory', given);
  if (text === ':memory:' || HOST_AND_PORT.test(text)) {
    const other = text === ':memory:' ? 'commands keep no store in memory' : `for a server, write http://${text}`;
    throw usageError(`${text} is not taken as a directory: ${other}; for a directory, write ./${text}`);
  }
  if (text === '' || text.includes('\0')) throw new InvalidArgumentError('Use a directory path.');
  if (isDirectoryPath(text)) return text;
  // An error of the argument would repeat it, and a URL may hold a password.
  if (/^https?:/i.test(text)) {
    throw usageError(
      'a directory path is required, not a URL: only ingest, batch, read, tail, export, ls, info, offsets, feeds, ' +
        'configure, trim, delete and load take the URL of a server',
    );
  }
  throw usageError(
    '<dir> must be a directory path, not a URL: use --coordinator for a database and --objects for a bucket',
  );
}
