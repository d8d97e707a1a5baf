/** The life of one store, and what is measured of it. */
import { SeededRandom } from '../../src/base/random.ts';

export const ENGINES = ['millrace', 'sqlite'] as const;
export const SHAPES = ['even', 'random', 'keyed'] as const;
export type EngineName = (typeof ENGINES)[number];

/** Of each stream in the keyed shape. */
export const KEYS = 4;

export interface Scenario {
  readonly engine: EngineName;
  readonly shape: (typeof SHAPES)[number];
  readonly streams: number;
  /** Rounds. */
  readonly readings: number;
  readonly perRound: number;
  readonly checkout: string;
  readonly dir: string;
}

export interface Reading {
  readonly stream: number;
  readonly sequence: number;
  readonly value: Buffer;
}

/** What only millrace has. The bounds are those of the store's streams and bytes at that moment. */
export interface RunFigures {
  readonly restRuns: number;
  readonly restBound: number;
  readonly peakRuns: number;
  readonly peakBound: number;
  /** Bytes that flushes and compaction wrote to segments, per byte that flushes wrote. */
  readonly writeAmplification: number;
}

export interface WriterFigures extends Partial<RunFigures> {
  readonly processorSeconds: number;
  readonly diskBytes: number;
  /** Milliseconds of the thread's CPU time; only Linux tells. */
  readonly longestStall: number | undefined;
}

export interface ReaderFigures {
  /** Milliseconds. */
  readonly firstRead: number;
  readonly medianRead: number;
  readonly readerBytes: number;
}

export type Result = Pick<Scenario, 'engine' | 'readings'> & WriterFigures & ReaderFigures;

export interface Writer {
  /** Makes the readings durable. */
  round(readings: Iterable<Reading>): Promise<void>;
  /** Whether background work is under way, which must end before time is skipped. */
  isBusy(): boolean;
  close(): Promise<Partial<RunFigures>>;
}

export interface Reader {
  /** Reads a whole stream, and returns the bytes of its values. */
  read(stream: number): Promise<number>;
  close(): Promise<void>;
}

export interface Engine {
  writer(): Promise<Writer>;
  reader(): Promise<Reader>;
}

/** Returns a function that tells the stream of each next reading, the same in every process. */
export function streamChooser({ shape, streams }: Scenario): () => number {
  const random = new SeededRandom(streams);
  let count = 0;
  return () => (shape === 'random' ? random.below(streams) : count++ % streams);
}
