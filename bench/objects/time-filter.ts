/** What a time filter reads for a hundredth of a sorted stream, before and after merges. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { recordPool } from '../../src/products/load/records.ts';
import { open, type OpenOptions, type Store } from '../../src/index.ts';
import type { Row } from '../output.ts';
import { RECORD_BYTES } from './frames.ts';

const PARTS = 100;
/** Where in its run a range lies must not decide what it costs. */
const MEASURED_PARTS = [0, 11, 22, 33, 44, 55, 66, 77, 88, 99];
const TARGET = { bound: 'at most', limit: 1 / 50 } as const;
const REQUESTS_TARGET = { bound: 'at most', limit: 50 } as const;

export async function timeFilterRows(dir: string, bytes: number): Promise<Row[]> {
  const partRecords = Math.ceil(bytes / RECORD_BYTES / PARTS);
  const rows: Row[] = [];
  for (const [name, more] of [
    ['local', {}],
    ['block cache', { objects: join(dir, 'objects') }],
  ] as const) {
    const place = { dir: join(dir, 'store'), ...more };
    for (const state of ['flushed', 'merged']) {
      const store = await open({ ...place, compaction: false });
      await (state === 'flushed' ? fill(store, partRecords) : store.compact({ force: true }));
      await store.close();
      rows.push(...(await rowsOf(`time filter, ${name}, ${state}`, place, partRecords)));
    }
    rmSync(dir, { recursive: true, force: true });
  }
  return rows;
}

async function fill(store: Store, partRecords: number): Promise<void> {
  const stream = await store.stream('sorted');
  const pool = recordPool(RECORD_BYTES);
  for (let first = 0; first < PARTS * partRecords; first += partRecords) {
    const timestamps = Array.from({ length: partRecords }, (_, index) => first + index);
    await stream.appendMany(
      timestamps.map((timestamp) => ({ value: pool[timestamp % pool.length] as Buffer, timestamp })),
    );
  }
  await store.flush();
}

/** The worst of the ranges, each in a store that has just been opened. */
async function rowsOf(name: string, place: OpenOptions, partRecords: number): Promise<Row[]> {
  const rows: Row[] = [];
  let requests = 0;
  for (const reverse of [false, true]) {
    let share = 0;
    for (const part of MEASURED_PARTS) {
      const store = await open({ ...place, readOnly: true });
      const stream = await store.stream('sorted');
      const since = part * partRecords;
      let records = 0;
      for await (const batch of stream.readBatches({ since, until: since + partRecords, reverse }))
        records += batch.length;
      assert.equal(records, partRecords);
      share = Math.max(share, readSoFar(store, 'bytes') / (await stream.info()).storedBytes);
      requests = Math.max(requests, readSoFar(store, 'requests'));
      await store.close();
    }
    rows.push({
      what: `${name}: bytes read ${reverse ? 'in reverse' : 'forwards'}`,
      value: share,
      unit: 'share',
      target: TARGET,
    });
  }
  return [...rows, { what: `${name}: requests`, value: requests, unit: 'operations', target: REQUESTS_TARGET }];
}

function readSoFar(store: Store, what: 'bytes' | 'requests'): number {
  const sum = Object.values(store.stats().requests).reduce((total, tally) => total + (tally[what]['read'] ?? 0), 0);
  assert.ok(sum > 0, 'reads are counted');
  return sum;
}
