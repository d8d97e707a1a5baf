/** Which store a command works on: the one in a directory, or one that several processes share. */
import { Option } from 'commander';
import { parseDirectory } from '../command/addresses.ts';
import { open } from '../command/engine.ts';
import { openExisting } from '../command/open-existing.ts';
import { objectsGiven, openShared, type PlaceOptions, PLACES } from '../command/open-place.ts';
import { usageError } from '../command/usage.ts';
import type { OpenOptions, Store } from '../../index.ts';
import type { Subcommand } from './subcommand.ts';

export const PLACE_EXAMPLE = '--coordinator postgresql://db/events --objects s3://bucket/millrace/';

/** Where the objects of a store in a directory are, when not in the directory. */
export function objectsOption(): Option {
  return new Option('--objects <place>', `location of the objects, if outside the store's directory: ${PLACES}`);
}

/** For the commands that are relied on to delete. */
export function requireOwnerOption(): Option {
  return new Option('--require-owner', 'refuse to write to a store that does not own its objects');
}

export const SHARED_HELP: string =
  '\nSpecify a shared store with --coordinator and --objects. Credentials come from the environment,\n' +
  'as for PostgreSQL and AWS tools.';

export function coordinatorOption(): Option {
  return new Option(
    '--coordinator <url>',
    'instead of a directory: postgresql://user@host/database?schema=name (PGPASSWORD)',
  );
}

/** Adds the argument and the options that name a store. */
export function withPlace(command: Subcommand): Subcommand {
  return command
    .argument('[dir]', 'directory of the store', parseDirectory)
    .addOption(coordinatorOption())
    .addOption(objectsOption())
    .addHelpText('after', SHARED_HELP);
}

export function checkPlace(dir: string | undefined, { coordinator, objects }: PlaceOptions): void {
  if (coordinator === undefined ? dir !== undefined : dir === undefined && objects !== undefined) return;
  throw usageError('specify either a directory, optionally with --objects, or both --coordinator and --objects');
}

/** Opens a store that exists; never makes one, and starts no compaction in the background. */
export async function openPlace(
  dir: string | undefined,
  { coordinator, objects }: PlaceOptions,
  readOnly: boolean,
  more: Partial<OpenOptions> = {},
): Promise<Store> {
  checkPlace(dir, { coordinator, objects });
  if (dir !== undefined) {
    const where = { ...more, dir, ...(await objectsGiven(objects)) };
    return readOnly ? open({ ...where, readOnly }) : openExisting({ ...where, compaction: false });
  }
  return openShared({ coordinator, objects }, { ...more, readOnly, compaction: false });
}
