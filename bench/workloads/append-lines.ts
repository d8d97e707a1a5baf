/** What a chunk of lines costs the application's thread. */
import { KIB, MIB } from '../../src/limits/limits.ts';
import { recordGroups, recordPool } from '../../src/products/load/records.ts';
import { runClosedLoop } from '../closed-loop.ts';
import { takeTurns, type Session, type Setting, type Values, type Workload } from '../workload.ts';
import { openStream } from './sizes.ts';

const LINE_BYTES = 100;
const CHUNK_BYTES = 64 * KIB;
const CHUNK_LINES = Math.floor(CHUNK_BYTES / (LINE_BYTES + 1));
const FIGURE = 'thread time a record';

export const appendLines: Workload = {
  name: 'append-lines',
  what: 'CPU time of the main thread for appendLines of 100 B lines, 16 chunks of 64 KiB in flight, with flushes',
  baseline: 'decodes each chunk, splits it and calls appendMany',
  figures: [{ name: FIGURE, unit: 'ns', better: 'lower', target: { subject: 'ratio', bound: 'at most', limit: 0.3 } }],
  prepare,
};

async function prepare(setting: Setting): Promise<Session> {
  const { store, stream } = await openStream(setting);
  const chunks = recordGroups(recordPool(LINE_BYTES), CHUNK_LINES).map((lines) => Buffer.from(`${lines.join('\n')}\n`));
  const count = ((setting.quick ? 16 : 512) * MIB) / CHUNK_BYTES;
  const timed = async (append: (chunk: Buffer) => Promise<number>): Promise<Values> => {
    const { nextOffset } = await stream.info();
    const before = threadNanoseconds();
    await runClosedLoop({ window: 16, count, append: (index) => append(chunks[index % chunks.length]!) });
    await store.flush();
    const used = threadNanoseconds() - before;
    const lines = (await stream.info()).nextOffset - nextOffset;
    if (lines !== count * CHUNK_LINES) throw new Error(`appended ${lines} lines, expected ${count * CHUNK_LINES}`);
    return { [FIGURE]: used / lines };
  };
  return {
    round: takeTurns(
      () => timed((chunk) => stream.appendMany(chunk.toString().split('\n').filter(Boolean))),
      () => timed((chunk) => stream.appendLines(chunk)),
    ),
    close: () => store.close(),
  };
}

function threadNanoseconds(): number {
  const { user, system } = process.threadCpuUsage();
  return 1_000 * (user + system);
}
