/** Producing in batches of the size that Java clients have by default, with kcat. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { SeededRandom } from '../../src/base/random.ts';
import { withBroker } from './brokers.ts';
import { TOPIC } from './client.ts';

export const CODECS: readonly string[] = ['gzip', 'snappy', 'lz4', 'zstd'];

const SETTINGS = ['batch.size=16384', 'enable.idempotence=true', 'linger.ms=5'];
const EVENTS_PER_RECORD = 9;

/** JSON lines of about 1 KiB. Their random ids leave a compressed batch as large as one of real events. */
export function writeRecords(dir: string, count: number): void {
  const random = new SeededRandom(1);
  const event = (): object => ({
    id: Buffer.from(random.bytes(32)).toString('hex'),
    type: 'view',
    page: `/products/${random.below(9_000)}`,
  });
  const line = (): string => `${JSON.stringify(Array.from({ length: EVENTS_PER_RECORD }, event))}\n`;
  writeFileSync(join(dir, 'records'), Array.from({ length: count }, line).join(''));
}

/** CPU nanoseconds for each of the `count` records, after one pass of warm-up. kcat fails unless all are stored. */
export function codecCost(dir: string, codec: string, count: number): Promise<number> {
  return withBroker('listener', dir, 1, async ({ address, cpuAfter }) => {
    const settings = SETTINGS.flatMap((setting) => ['-X', setting]);
    const args = ['-b', address, '-P', '-t', TOPIC, '-z', codec, ...settings, '-l', join(dir, 'records')];
    const pass = (): Promise<number> => promisify(execFile)('kcat', args).then(() => cpuAfter());
    const before = await pass();
    return ((await pass()) - before) / count;
  });
}
