/**
 * Publishes to more streams than the heap could keep open, and keeps no handle. Prints their number,
 * and whether their publishing ids caused a flush.
 */
import { open } from '../../src/index.ts';

const store = await open({ dir: process.argv[2] as string, compaction: false, wal: { flushInterval: 3_600_000 } });
const reasons = new Set<unknown>();
store.on('flush', ({ reason }) => reasons.add(reason));
const publish = async (name: string): Promise<unknown> => (await store.stream(name)).publisher('p').append(1, 'x');
for (let first = 0; first < 25_000; first += 500) {
  await Promise.all(Array.from({ length: 500 }, (_, index) => publish(`stream ${first + index}`)));
}
console.log((await store.streams()).length, reasons.has('offsets'));
await store.close();
