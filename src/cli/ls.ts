/** `millrace ls`: what streams a store holds. Prints as it goes, so that it holds only a part of a long list. */
import { Command } from 'commander';
import { open } from './engine.ts';
import type { StreamInfo } from '../read/stream-info.ts';
import type { Store } from '../store/store.ts';
import { type ListStreamsOptions, streamPages } from '../store/stream-listing.ts';
import { parseDirectory, parsePositive } from './arguments.ts';
import { examples } from './help.ts';
import { inspectLog, type LogInspection, unflushedTotal } from './log-inspection.ts';
import { note, print } from './output.ts';
import { bytes, type Cell, ratio, table } from './text.ts';
import { noteOn } from './unflushed-note.ts';

const HEADING = ['stream', 'records', 'first', 'next', 'bytes', 'stored', 'ratio', 'segments'] as const;
/** Rows that are held back, so that their columns can be aligned. */
const ALIGNED_ROWS = 10_000;

interface LsOptions extends ListStreamsOptions {
  readonly json?: true;
}

/** One form of output. */
interface Printer {
  add(streams: readonly StreamInfo[]): Promise<void>;
  /** `next`: the `--after` of the next page, if there is one. */
  end(next: string | undefined): Promise<void>;
}

export function lsCommand(): Command {
  return new Command('ls')
    .summary('list the streams of a store')
    .description(
      'Lists the streams of a store and their flushed contents, sorted by name. If --limit leaves some out, a note ' +
        'on standard error, or "next" with --json, gives the --after of the next page.',
    )
    .argument('<dir>', 'directory of the store', parseDirectory)
    .option('--prefix <text>', 'only streams whose names start with this text')
    .option('--after <name>', 'only streams whose names sort after this one')
    .option('--limit <n>', 'maximum number of streams', parsePositive)
    .option('--json', 'print a JSON object')
    .addHelpText(
      'after',
      examples(
        'millrace ls ./data',
        'millrace ls ./data --prefix order- --limit 100 --after order-4711',
        "millrace ls ./data --json | jq '.streams[].name'",
      ),
    )
    .action((dir: string, options: LsOptions) => list(dir, options));
}

async function list(dir: string, options: LsOptions): Promise<void> {
  const store = await open({ dir, readOnly: true });
  try {
    const log = await inspectLog(dir, 'unflushed');
    const printer = options.json === true ? jsonPrinter(dir, log) : tablePrinter(dir, log, options);
    let after: string | undefined;
    for await (const page of streamPages(store, options)) {
      await printer.add(await infoOf(store, page));
      after = page.at(-1)?.name;
    }
    const isCut = options.limit !== undefined && after !== undefined;
    const more = isCut ? await store.streams({ prefix: options.prefix, after, limit: 1 }) : [];
    await printer.end(more.length > 0 ? after : undefined);
  } finally {
    await store.close();
  }
}

async function infoOf(store: Store, page: readonly { readonly name: string }[]): Promise<StreamInfo[]> {
  const streams: StreamInfo[] = [];
  for (const { name } of page) {
    // One that its writer has deleted meanwhile is not there any more.
    const stream = await store.findStream(name);
    if (stream !== undefined) streams.push(await stream.info());
  }
  return streams;
}

/** One object on one line, written in pieces. */
function jsonPrinter(dir: string, log: LogInspection): Printer {
  const opening = `{"directory":${JSON.stringify(dir)},"streams":[`;
  let isOpen = false;
  return {
    add: async (streams) => {
      if (streams.length === 0) return;
      const complete = streams.map((stream) => ({ ...stream, unflushedRecords: log.unflushed.get(stream.name) ?? 0 }));
      await print((isOpen ? ',' : opening) + JSON.stringify(complete).slice(1, -1));
      isOpen = true;
    },
    end: (next) => {
      const rest = JSON.stringify({ unflushedRecords: unflushedTotal(log), next }).slice(1);
      return print(`${isOpen ? '' : opening}],${rest}\n`);
    },
  };
}

function tablePrinter(dir: string, log: LogInspection, { prefix, after }: LsOptions): Printer {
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
      const text = noteOn(dir, 'its streams', unflushedTotal(log));
      if (text !== undefined) note(text, false);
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
