/** Real flights as the readings of their airports. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { findPackageJSON } from 'node:module';
import { dirname, join } from 'node:path';
import { zstdDecompressSync } from 'node:zlib';

const HOUR = 3_600_000;

export interface Flight {
  readonly time: number;
  readonly delay: number;
  readonly distance: number;
  readonly origin: string;
  readonly destination: string;
}

export interface Upload {
  readonly device: string;
  /** The number of the device's earlier flights. */
  readonly sequence: number;
  readonly body: string;
}

/** The first flights, moved in time so that retention keeps them. Decoding is slow, so `dir` keeps a copy. */
export async function loadFlights(count: number, dir: string): Promise<Flight[]> {
  const copy = join(dir, `flights-${count}.json`);
  if (existsSync(copy)) return JSON.parse(readFileSync(copy, 'utf8')) as Flight[];
  const { asyncBufferFromFile, parquetReadObjects } = await import('hyparquet');
  const folder = dirname(findPackageJSON('vega-datasets', import.meta.url)!);
  const file = await asyncBufferFromFile(join(folder, 'data', 'flights-3m.parquet'));
  const compressors = { ZSTD: (bytes: Uint8Array): Uint8Array => zstdDecompressSync(bytes) };
  const rows = await parquetReadObjects({ file, rowEnd: count, compressors });
  const shift = Math.floor((Date.now() - Number(rows.at(-1)!['date'])) / HOUR) * HOUR;
  const flights = rows.map(({ date, delay, distance, origin, destination }): Flight => ({
    time: Number(date) + shift,
    delay: Number(delay),
    distance: Number(distance),
    origin: String(origin),
    destination: String(destination),
  }));
  writeFileSync(copy, JSON.stringify(flights));
  return flights;
}

/** In the order in which they become full. A device's last one may have fewer flights. */
export function uploadsOf(flights: readonly Flight[], perRequest: number): Upload[] {
  const uploads: (Upload & { time: number })[] = [];
  for (const [device, own] of Map.groupBy(flights, ({ origin }) => origin)) {
    for (let sequence = 0; sequence < own.length; sequence += perRequest) {
      const part = own.slice(sequence, sequence + perRequest);
      const body = part.map((flight) => JSON.stringify(flight)).join('\n');
      uploads.push({ device, sequence, body, time: part.at(-1)!.time });
    }
  }
  return uploads.sort((left, right) => left.time - right.time);
}
