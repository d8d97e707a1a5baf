/** The golden store with compressed WAL blocks. It is made in a simulation, which decides what each write holds. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SeededRandom } from '../../src/base/random.ts';
import type { Stream } from '../../src/index.ts';
import { openIn, SimulatedDisk, SimulatedEnvironment } from '../../src/testing/index.ts';
import { HeldWal } from '../faults/held-wal.ts';

const DIRECTORY = '/store';
const WAL = { slots: 3, slotBytes: 64 * 1024, flushInterval: 3_600_000, compression: 'always' } as const;
const START = 1_700_000_000_000;

/** A record: its stream, its bytes, and how many of them do not compress. */
type Append = readonly [stream: Stream, bytes: number, noise: number];

/**
 * Killed with two slot generations in flight. The first has three compressed blocks in one write, a raw block, and
 * three more compressed ones. Flushed blocks lie in the gaps.
 */
export async function makeCompressed(dir: string): Promise<void> {
  const disk = new SimulatedDisk();
  const wal = new HeldWal();
  const environment = new SimulatedEnvironment({ fileSystem: disk, schedule: wal.schedule });
  const random = new SeededRandom(3);
  const store = await openIn(environment, { dir: DIRECTORY, wal: WAL, compaction: false });
  const orders = await store.stream('orders');
  const plain = await store.stream('plain', { compression: 'none' });
  let number = 0;
  const append = ([stream, bytes, noise]: Append): Promise<number> => {
    number += 1;
    const text = `record ${number} ${Buffer.from(random.bytes(noise)).toString('base64').slice(0, noise)}`;
    return stream.append(text.padEnd(bytes, ' mill'), { key: `key ${number % 5}`, timestamp: START + number });
  };
  const write = async (...blocks: (readonly Append[])[]): Promise<void> => {
    const appends: Promise<number>[] = [];
    await wal.backlog(blocks.map((block) => () => void appends.push(...block.map(append))));
    await Promise.all(appends);
  };
  const interleaved = (count: number, bytes: number): Append[] =>
    Array.from({ length: count }, (_, index) => [index % 2 === 0 ? orders : plain, bytes, 10]);
  for (let slotGeneration = 0; slotGeneration < WAL.slots; slotGeneration += 1) {
    for (let block = 0; block < 12; block += 1) await write([[orders, 300, 0]]);
    await store.flush();
  }
  await orders.trim(34);
  // Killed before the flush of what follows was committed.
  copyOut(disk, DIRECTORY, dir);
  // One stream has a piece of its own; the other's does not compress, and is stored as it is.
  await write(
    interleaved(6, 1_000),
    [
      [plain, 1_000, 1_000],
      [orders, 17_000, 3_500],
    ],
    interleaved(4, 300),
  );
  await write([[plain, 3_000, 3_000]]);
  await write(interleaved(4, 1_200), interleaved(2, 400));
  await write(interleaved(2, 5_000), interleaved(2, 400));
  await orders.storeOffset('billing', 40, { durable: true });
  await orders.truncate({ after: 44 });
  await orders.publisher('sensor-7').append(41, 'published'.padEnd(500, ' mill'), { timestamp: START });
  await write(interleaved(2, 2_500), interleaved(2, 400));
  copyOut(disk, `${DIRECTORY}/wal`, join(dir, 'wal'));
  await store.close();
  environment.dispose();
}

export function copyOut(disk: SimulatedDisk, from: string, to: string): void {
  mkdirSync(to, { recursive: true });
  for (const name of disk.listSync(from)) {
    if (disk.statSync(`${from}/${name}`)?.kind === 'directory') copyOut(disk, `${from}/${name}`, join(to, name));
    else writeFileSync(join(to, name), disk.contentOf(`${from}/${name}`));
  }
}
