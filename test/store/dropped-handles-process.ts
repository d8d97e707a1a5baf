/** Publishes to more streams than the heap could keep open, and keeps no handle. Prints their number. */
import { open } from '../../src/index.ts';

const store = await open({ dir: process.argv[2] as string, compaction: false, wal: { flushInterval: 3_600_000 } });
const publish = async (name: string): Promise<unknown> => (await store.stream(name)).publisher('p').append(1, 'x');
for (let first = 0; first < 25_000; first += 500) {
  await Promise.all(Array.from({ length: 500 }, (_, index) => publish(`stream ${first + index}`)));
}
console.log((await store.streams()).length);
await store.close();
