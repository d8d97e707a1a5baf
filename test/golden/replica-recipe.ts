/** The golden target of a replica: two terms, and points with segments, a trim, and frames of two lanes in the WAL. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { attachProducer, open } from '../../src/index.ts';
import { play } from '../replica/model.ts';
import { numbered } from '../support/test-store.ts';

/** The steps of the model in each of its points. */
export const REPLICA_STEPS: readonly number[] = [0, 12, 12, 23];

export async function makeReplica(into: string, scratch: string): Promise<void> {
  const [dir, target] = [join(scratch, 'store'), join(scratch, 'target')];
  const wal = { slots: 2, slotBytes: 256 * 1024, flushInterval: 3_600_000 };
  const options = { dir, wal, compaction: false as const, replica: { target, interval: 3_600_000 } };
  const first = await open(options);
  await first.replicated();
  await play(first, 0, 12);
  await first.close();
  const second = await open(options);
  await second.replicated();
  await play(second, 12, 23);
  const producer = await attachProducer(await second.producer());
  await (await producer.stream('lane')).appendMany(numbered(3));
  await second.replicated();
  // Closing would flush, and may add a point.
  cpSync(target, into, { recursive: true });
  await producer.close();
  await second.close();
}
