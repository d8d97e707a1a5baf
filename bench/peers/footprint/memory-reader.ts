/** Usage: BUNDLE DIR STREAM. A read-only process that reads the stream's first record for each line of its input. */
import { createInterface } from 'node:readline';
import type * as Millrace from '../../../src/index.ts';

const [entry = '', dir = '', name = ''] = process.argv.slice(2);
const store = await ((await import(entry)) as typeof Millrace).open({ dir, readOnly: true });
const stream = await store.stream(name);
const lines = createInterface(process.stdin)[Symbol.asyncIterator]();
while ((await lines.next()).done !== true) {
  if ((await stream.get(0)) === undefined) throw new Error(`the record of stream ${name} is missing`);
  process.stdout.write('read\n');
}
await store.close();
