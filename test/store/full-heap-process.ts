/** A program whose store has as many streams as its heap allows. `fill` kills itself, and `recover` goes on. */
import assert from 'node:assert/strict';
import { subscribe } from 'node:diagnostics_channel';
import { writeSync } from 'node:fs';
import { heapBytesOf } from '../../src/coordinator/state/stream-limit.ts';
import { isMillraceError } from '../../src/errors/millrace-error.ts';
import { open, type Stream } from '../../src/index.ts';
import { oldSpaceBytes, usedOldBytes } from '../../src/limits/heap.ts';

const [dir = '', target = '', step] = process.argv.slice(2);
const nameOf = (index: number): string => String(index).padStart(6, '0');
const store = await open({ dir, compaction: false });

async function each(count: number, work: (index: number) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < count; from += 500) {
    await Promise.all(Array.from({ length: Math.min(500, count - from) }, (_, at) => work(from + at)));
  }
}

if (step === 'fill') {
  const held: Stream[] = [];
  await each(Math.floor(oldSpaceBytes() / 2 / heapBytesOf(nameOf(0))) - 1, async (index) => {
    try {
      held.push(await store.stream(nameOf(index)));
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_TOO_MANY_STREAMS')) throw error;
    }
  });
  // Beyond this share, V8 ends the process or not, depending on how long its collections take.
  let commits = 0;
  subscribe('millrace:flush', () => {
    if (commits++ % 8 !== 0) return;
    gc!();
    assert.ok(usedOldBytes() < 0.8 * oldSpaceBytes(), `a commit leaves ${usedOldBytes()} bytes in the old space`);
  });
  await each(held.length, (index) => held[index]!.append('x'));
  // A change beside the flush makes the backup load a second copy of the streams, for which there may be no room.
  await Promise.all([
    store.backup(target).catch((error: unknown) => {
      if (!isMillraceError(error, 'ERR_MILLRACE_TOO_MANY_STREAMS')) throw error;
    }),
    store.stream(nameOf(0), { metadata: { changed: true } }),
  ]);
  const flushed = held.length;
  held.length = 4_000;
  // The released handles leave half-empty pages, which V8 counts against its limit and may not compact in time.
  gc!({ type: 'major', flavor: 'last-resort' });
  // One frame each, which stay in the WAL.
  const unflushed = 400_000;
  await each(unflushed, (index) => held[index % held.length]!.append('x'));
  writeSync(1, String(flushed + unflushed));
  process.kill(process.pid, 'SIGKILL');
}
await store.backup(target);
const { records } = await store.backup(target);
const { problems } = await store.verify();
await store.close();
writeSync(1, JSON.stringify({ records, problems }));
