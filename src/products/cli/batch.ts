/** `millrace batch`: records for several streams and consumer offsets, stored all together or not at all. */
import type { Command } from 'commander';
import { MillraceError } from '../../errors/millrace-error.ts';
import { LINE_BYTES_DEFAULT } from '../../limits/limits.ts';
import { ByteCollector } from '../lines/byte-collector.ts';
import { decoded } from '../lines/input-decoder.ts';
import { refuseDirectory } from './input-source.ts';
import { interruptible } from './interruption.ts';
import { note, print, printJson, warn } from './output.ts';
import { accessStore, inlineOption, storeCommand, type StoreLocation } from './store-command.ts';
import type { StoreOptions } from './store-access.ts';

const INPUT = `
The input is the body of POST /v1/batch. Records are objects as read --json
prints them; expectedOffset and either list may be omitted:
  {"appends": [{"stream": "invoices", "expectedOffset": 3,
                "records": [{"key": "k", "value": "v"}]}],
   "offsets": [{"stream": "orders", "consumer": "billing", "offset": 41}]}`;

export function batchCommand(): Command {
  return storeCommand('batch')
    .summary('append to several streams and store offsets atomically')
    .description(
      'Durably commits the appends and consumer offsets of a JSON object on standard input, all together or not ' +
        'at all, and prints the first offset of each append. The streams must exist. Exits with 3 if one is not at ' +
        'its expectedOffset. Requires exclusive access to the directory, or a URL.',
    )
    .addOption(inlineOption())
    .option('--json', 'print {"firstOffsets"} as a JSON object')
    .addHelpText('after', INPUT)
    .examples('millrace batch ./data < transfer.json', 'millrace batch http://127.0.0.1:6455 --json < transfer.json')
    .action(async (store: StoreLocation, options: StoreOptions) => {
      const body = await readInput();
      // A first signal lets the commit finish, so that its outcome is known.
      await interruptible(() => commit(store, body, options));
    });
}

async function readInput(): Promise<Buffer> {
  refuseDirectory('millrace batch ./data < transfer.json');
  if (process.stdin.isTTY) note('reading the batch from the terminal; Ctrl-D ends the input', false);
  const body = new ByteCollector();
  for await (const chunk of await decoded(process.stdin)) {
    if (body.length + chunk.length > LINE_BYTES_DEFAULT) {
      const message = `the input must be at most ${LINE_BYTES_DEFAULT} bytes: split it into several batches`;
      throw new MillraceError('ERR_MILLRACE_BATCH_TOO_LARGE', message);
    }
    body.push(chunk);
  }
  return body.take();
}

async function commit(location: StoreLocation, body: Buffer, options: StoreOptions): Promise<void> {
  const { json } = options;
  await using store = await accessStore(location, 'write', options);
  const { firstOffsets, warnings = [] } = await store.commitBatch(body);
  for (const warning of warnings) warn(warning, json === true);
  const offsets = firstOffsets.length === 0 ? '' : `; first offsets: ${firstOffsets.join(', ')}`;
  // Before closing: the batch is durable even if the last flush fails.
  await (json === true ? printJson({ firstOffsets }) : print(`batch committed${offsets}\n`));
}
