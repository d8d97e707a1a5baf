/** `millrace ls`: what streams a store holds. Prints as it goes, so that it holds only a part of a long list. */
import type { Command } from 'commander';
import { bytes, type Cell, ratio, table } from '../command/text.ts';
import type { ListStreamsOptions, StreamInfo } from '../../index.ts';
import { parsePositive } from './arguments.ts';
import { note, print } from './output.ts';
import { type StoreOptions, unflushedTotal } from './store-access.ts';
import { accessStore, storeCommand, type StoreLocation } from './store-command.ts';

const HEADING = ['stream', 'records', 'first', 'next', 'bytes', 'stored', 'ratio', 'segments'] as const;
/** Rows that are held back, so that their columns can be aligned. */
const ALIGNED_ROWS = 10_000;

interface LsOptions extends ListStreamsOptions, StoreOptions {}

/** One form of output. */
interface Printer {
  add(streams: readonly StreamInfo[]): Promise<void>;
  /** `next`: the `--after` of the next page, if there is one. */
  end(next: string | undefined): Promise<void>;
}

export function lsCommand(): Command {
  return storeCommand('ls')
    .summary('list the streams of a store')
    .description(
      'Lists the streams of a store and their contents, sorted by name. ' +
        'If --limit leaves some out, a note on standard error, or ' +
        '"next" with --json, gives the --after of the next page.',
    )
    .option('--prefix <text>', 'only streams whose names start with this text')
    .option('--after <name>', 'only streams whose names sort after this one')
    .option('--limit <n>', 'maximum number of streams', parsePositive)
    .option('--json', 'print a JSON object')
    .examples(
      'millrace ls ./data',
      'millrace ls ./data --prefix order- --limit 100 --after order-4711',
      "millrace ls http://127.0.0.1:6455 --json | jq '.streams[].name'",
    )
    .action(list);
}

async function list(location: StoreLocation, options: LsOptions): Promise<void> {
  await using store = await accessStore(location, 'read', options);
  const printer = options.json === true ? jsonPrinter(location, await store.unflushed()) : tablePrinter(options);
  let after: string | undefined;
  for await (const page of store.list(options)) {
    await printer.add(page);
    after = page.at(-1)?.name ?? after;
  }
  let next: string | undefined;
  if (options.limit !== undefined && after !== undefined) {
    for await (const more of store.list({ prefix: options.prefix, after, limit: 1 })) {
      if (more.length > 0) next = after;
    }
  }
  await printer.end(next);
}

/** One object on one line, written in pieces. */
function jsonPrinter(dir: StoreLocation, unflushed: ReadonlyMap<string, number>): Printer {
  const opening = `{"directory":${JSON.stringify(dir ?? null)},"streams":[`;
  let isOpen = false;
  return {
    add: async (streams) => {
      if (streams.length === 0) return;
      const complete = streams.map((stream) => ({ ...stream, unflushedRecords: unflushed.get(stream.name) ?? 0 }));
      await print((isOpen ? ',' : opening) + JSON.stringify(complete).slice(1, -1));
      isOpen = true;
    },
    end: (next) => {
      const rest = JSON.stringify({ unflushedRecords: unflushedTotal(unflushed), next }).slice(1);
      return print(`${isOpen ? '' : opening}],${rest}\n`);
    },
  };
}

function tablePrinter({ prefix, after }: LsOptions): Printer {
  const rows: Cell[][] = [];
  let hasHeading = false;
  const printRows = async (): Promise<void> => {
    const text = table(HEADING, rows.splice(0));
    await print(hasHeading ? text.slice(text.indexOf('\n') + 1) : text);
    hasHeading = true;
  };
  return {
    add: async (streams) => {
      rows.push(...streams.map(rowOf));
      if (rows.length >= ALIGNED_ROWS) await printRows();
    },
    end: async (next) => {
      if (rows.length > 0) await printRows();
      if (!hasHeading) await print((prefix ?? after) === undefined ? 'no streams\n' : 'no matching streams\n');
      if (next !== undefined) note(`more streams follow: continue with --after ${shellWord(next)}`, false);
    },
  };
}

function rowOf({ name, records, firstOffset, nextOffset, userBytes, storedBytes, segments }: StreamInfo): Cell[] {
  const sizes = [bytes(userBytes), bytes(storedBytes), ratio(userBytes, storedBytes)];
  return [name, records, firstOffset, nextOffset, ...sizes, segments];
}

/** Quoted where a POSIX shell would not take it as it is. */
function shellWord(text: string): string {
  return /^[\w.:@+-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
