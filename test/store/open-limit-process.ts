/** Holds streams until one is refused, then appends to the first. Prints what happened. */
import { isMillraceError, open, type Stream } from '../../src/index.ts';

const store = await open({ dir: process.argv[2] as string, compaction: false });
const held: Stream[] = [];
const hold = async (name: string): Promise<void> => {
  const stream = await store.stream(name);
  held.push(stream);
  await stream.publisher('p').lastPublishingId();
};
let refusal: unknown;
while (refusal === undefined) {
  const names = Array.from({ length: 500 }, (_, index) => `stream ${held.length + index}`);
  refusal = (await Promise.allSettled(names.map(hold))).find((outcome) => outcome.status === 'rejected')?.reason;
}
if (!isMillraceError(refusal)) throw new Error('not a coded refusal', { cause: refusal });
const offset = await held[0]?.append('still works');
const isCreated = (await store.streams({ prefix: String(refusal.details['stream']) })).length > 0;
console.log(JSON.stringify({ code: refusal.code, isOpening: 'openStreams' in refusal.details, isCreated, offset }));
await store.close();
