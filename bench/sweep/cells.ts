/** The cells of the sweep: each way to append, by the size of a record, the size of a call and the callers. */

export interface Cell {
  readonly way: Way;
  readonly recordBytes: number;
  /** Of one call. */
  readonly records: number;
  /** Each has its own stream, and one call in flight. */
  readonly callers: number;
}

export interface Outcome {
  /** Acknowledged bytes of values per second. */
  readonly rate: number;
  /** Why the cell did not end well. */
  readonly fault?: string;
}

export const WAYS = [
  'append',
  'appendMany',
  'appendMany-keyed',
  'appendMany-bytes',
  'json',
  'appendLines',
  'publisher-many',
  'publisher-lines',
  'writable',
  'batch',
  'producer',
  'ingest',
  'http',
  'kafka',
  'budget',
  'diskless',
] as const;
export type Way = (typeof WAYS)[number];

/** Single appends are refused once `wal.maxQueuedBytes` wait, which includes some overhead for each record. */
const APPEND_BYTES_MAX = 32e6;
/** The bytes of a record, and the records of its calls. */
const SIZES: ReadonlyMap<number, readonly number[]> = new Map([
  [60, [10, 5_000, 400_000]],
  [1_000, [1, 300, 20_000]],
  [200_000, [1, 100]],
]);
export const RECORD_BYTES: readonly number[] = [...SIZES.keys()];
export const BURST_CALLERS = 32;
/** A burst is larger than the ring. */
const BURST_CALL_BYTES = 6e6;

/** The cells whose rates are compared, from the smallest call to the largest. */
export function rowOf(way: Way, recordBytes: number, callers: number): Cell[] {
  // The command locks its store.
  if (way === 'ingest' && callers > 1) return [];
  const counts = callers >= BURST_CALLERS ? [BURST_CALL_BYTES / recordBytes] : SIZES.get(recordBytes)!;
  const most = Math.max(1, Math.floor((way === 'append' ? APPEND_BYTES_MAX : Infinity) / callers / recordBytes));
  const limited = new Set(counts.map((records) => Math.min(records, most)));
  return [...limited].map((records) => ({ way, recordBytes, records, callers }));
}

/** The smallest calls only wait for syncs, and the largest must fill the ring on a slow machine too. */
export function timeFactorOf({ records, recordBytes }: Cell): number {
  const bytes = records * recordBytes;
  return bytes < 1e5 ? 0.1 : bytes < 1e6 ? 1 : 2.5;
}
