/** `millrace objects`: the objects of a store as its metadata knows them. */
import { type Command, Option } from 'commander';
import { bytes, pairs, table, time } from '../command/text.ts';
import type { DescribedObject, ObjectDescription, ObjectState } from '../../index.ts';
import { print, printJson } from './output.ts';
import { openPlace, PLACE_EXAMPLE, withPlace } from './place.ts';
import { Subcommand } from './subcommand.ts';
import type { StoreOptions } from './store-access.ts';

interface ObjectsOptions extends StoreOptions {
  readonly state?: ObjectState;
  readonly key?: string;
}

const HEADING = ['object', 'state', 'since', 'generation', 'bytes', 'dead', 'runs'] as const;
const RUN_HEADING = ['stream', 'first', 'next', 'records', 'bytes', 'at'] as const;

export function objectsCommand(): Command {
  return withPlace(new Subcommand('objects'))
    .summary('list the objects of a store, or describe one')
    .description(
      "Lists the objects in a store's metadata: state, generation, live and dead bytes. With --key, describes " +
        'one object and the stream ranges it holds. `millrace dump` shows the contents of the file itself.',
    )
    .addOption(
      new Option('--state <state>', 'list only objects in this state').choices([
        'reserved',
        'committed',
        'deleting',
        'gone',
      ]),
    )
    .addOption(new Option('--key <key>', 'describe this object').conflicts('state'))
    .option('--json', 'print a JSON object')
    .examples('millrace objects ./data', `millrace objects ${PLACE_EXAMPLE} --state deleting`)
    .action(list);
}

async function list(dir: string | undefined, options: ObjectsOptions): Promise<void> {
  const { state, key, json } = options;
  await using store = await openPlace(dir, options, true);
  if (key !== undefined) {
    const object = await store.describeObject(key);
    await (json === true ? printJson({ ...object }) : print(described(object)));
    return;
  }
  const objects = await store.objects(state === undefined ? {} : { state });
  if (json === true) await printJson({ objects });
  else await print(objects.length === 0 ? 'no objects\n' : table(HEADING, objects.map(row)));
}

function row(object: ObjectDescription): (string | number)[] {
  const { key, state, stateAt, generation, liveRuns } = object;
  return [key, state, time(stateAt), generation, bytes(object.bytes), bytes(object.bytes - object.liveBytes), liveRuns];
}

function described({ runs, storedBytes, ...object }: DescribedObject): string {
  const facts = pairs([
    ['object', object.key],
    ['state', `${object.state} since ${time(object.stateAt)}`],
    ['committed', object.committedAt === 0 ? 'never' : time(object.committedAt)],
    ['generation', object.generation],
    ['bytes', object.bytes],
    ['in the object store', storedBytes ?? 'missing'],
    ['dead bytes', object.bytes - object.liveBytes],
    ['checksum', object.checksum === '' ? '-' : object.checksum],
    ['job', object.jobId ?? 'none'],
    ['rewrite by', object.rewriteBy === undefined ? '-' : time(object.rewriteBy)],
  ]);
  if (runs.length === 0) return facts;
  const rows = runs.map((run) => [
    run.stream ?? `deleted (${run.streamId})`,
    run.firstOffset,
    run.endOffset,
    run.records,
    run.byteLength,
    run.byteOffset,
  ]);
  return `${facts}\n${table(RUN_HEADING, rows)}`;
}
