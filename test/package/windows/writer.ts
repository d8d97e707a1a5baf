/** Appends each record's offset as its value until it is killed, and prints those that are acknowledged. */
import type * as Millrace from '../../../src/index.ts';
import { makePipesExclusive } from './exclusive-pipes.ts';

makePipesExclusive();
const { open } = (await import(new URL('../../../dist/bundle/index.js', import.meta.url).href)) as typeof Millrace;
const store = await open({ dir: String(process.argv[2]), wal: { slots: 2, slotBytes: 65_536 } });
const stream = await store.stream('s');
for (let { nextOffset } = await stream.info(); ; nextOffset += 1) {
  console.log(String(await stream.append(String(nextOffset))));
}
