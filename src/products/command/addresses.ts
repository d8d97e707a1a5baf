/** Tells the directory of a store from the URL of a server. */
import { InvalidArgumentError } from 'commander';
import { isDirectoryPath } from '../../errors/argument-checks.ts';
import { usageError } from './usage.ts';

export const SERVER_URL: RegExp = /^https?:\/\//i;

export function parseDirectory(text: string): string {
  if (text === '' || text.includes('\0')) throw new InvalidArgumentError('Use a directory path.');
  if (isDirectoryPath(text)) return text;
  // An error of the argument would repeat it, and a URL may hold a password.
  if (/^https?:/i.test(text)) {
    throw usageError(
      'a directory path is required, not a URL: only ingest, batch, read, export, ls, info, offsets, feeds, ' +
        'configure, trim, delete and load take the URL of a server',
    );
  }
  throw usageError(
    '<dir> must be a directory path, not a URL: use --coordinator for a database and --objects for a bucket',
  );
}
