/** `millrace take-over`: makes a copy of a store the owner of the objects that it shares with the original. */
import type { Command } from 'commander';
import { usageError } from '../command/usage.ts';
import { print, printJson } from './output.ts';
import { openPlace, PLACE_EXAMPLE, withPlace } from './place.ts';
import { Subcommand } from './subcommand.ts';
import type { StoreOptions } from './store-access.ts';

interface TakeOverOptions extends StoreOptions {
  readonly salvage?: true;
}

export function takeOverCommand(): Command {
  return withPlace(new Subcommand('take-over'))
    .summary('make a copy of a store the owner of its objects')
    .description(
      'Completes a move, a restore or an upgrade from 0.1.0 of a directory or schema whose objects are elsewhere. ' +
        'Until then the store deletes only objects that it has written itself. Afterwards it also deletes those that ' +
        'other copies still need, so never run this on a trial copy. Stop the original first: what it wrote after ' +
        'the copy was made is lost. Requires exclusive access to a store in a directory.',
    )
    .option('--salvage', 'take over although objects are missing or the write-ahead log is corrupt, and lose records')
    .option('--json', 'print a JSON object')
    .examples('millrace take-over ./data --objects s3://bucket/millrace/', `millrace take-over ${PLACE_EXAMPLE}`)
    .action(takeOver);
}

async function takeOver(dir: string | undefined, options: TakeOverOptions): Promise<void> {
  // The default is the copy's own folder, and to own that would settle nothing.
  if (options.objects === undefined) throw usageError('set --objects to the location to take over');
  const store = await openPlace(dir, options, false, { takeOver: true, salvage: options.salvage === true });
  await store.close();
  if (options.json === true) await printJson({ owner: true });
  else await print('this store now owns its objects\n');
}
