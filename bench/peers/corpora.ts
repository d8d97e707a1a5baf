/** The records that every engine is given: the same bytes in every run. */
import { readFileSync, writeFileSync } from 'node:fs';
import { deserialize, serialize } from 'node:v8';
import { SeededRandom } from '../../src/base/random.ts';
import { recordPool } from '../../src/products/load/records.ts';
import { loadCorpus } from '../start/corpus.ts';

export type Corpus = 'json' | 'random' | 'real';

/** Mean size of the real records, rounded. */
export const REAL_RECORD_BYTES = 89;

/** Real records have the sizes that they come in. */
export function poolOf(corpus: Corpus, recordBytes: number): Buffer[] {
  if (corpus === 'real') return loadCorpus().flatMap(({ records }) => records);
  const pool = recordPool(recordBytes);
  if (corpus === 'random') {
    const random = new SeededRandom(recordBytes);
    for (const record of pool) record.set(random.bytes(recordBytes));
  }
  return pool;
}

/** For the user's own records, which only one process parses. */
export function writePool(path: string, records: readonly Buffer[]): void {
  writeFileSync(path, serialize(records));
}

export function readPool(path: string): Buffer[] {
  return deserialize(readFileSync(path)) as Buffer[];
}
