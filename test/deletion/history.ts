/** Random histories of a store, as plain data that can be printed, shrunk and pasted into a test. */
import * as fc from 'fast-check';
import type { WalCompression } from '../../src/index.ts';
import type { StreamChanges } from '../../src/stream/stream-options.ts';

export const MINUTE = 60_000;
export const HOUR: number = 60 * MINUTE;
export const DAY: number = 24 * HOUR;
export const YEAR: number = 365 * DAY;

const NAMES = ['plain', 'packed', 'keyed'] as const;
export type Name = (typeof NAMES)[number];

export interface Batch {
  readonly count: number;
  /** Of each value; 0 for a tombstone. */
  readonly bytes: number;
  /** The records take consecutive keys from this one on; negative for none. */
  readonly key: number;
  /** Of the timestamps from the clock. */
  readonly skew: number;
}

export type Change =
  | { readonly do: 'append' | 'publish'; readonly stream: Name; readonly batches: readonly Batch[] }
  | { readonly do: 'trim' | 'truncate' | 'storeOffset'; readonly stream: Name; readonly percent: number }
  | { readonly do: 'configure'; readonly stream: Name; readonly options: StreamChanges }
  | { readonly do: 'delete'; readonly stream: Name }
  | { readonly do: 'flush' };

/** Sets the clock years ahead, or corrects it. */
interface ToggleClock {
  readonly do: 'toggleClock';
}

export type Step =
  | Change
  | { readonly do: 'compact'; readonly force: boolean }
  /** Makes the change while a job waits, before or after it writes its outputs. `skips` steps run first. */
  | {
      readonly do: 'interrupt';
      readonly at: 'start' | 'end';
      readonly change: Change | ToggleClock;
      readonly skips?: number;
    }
  /** Ends a forced compaction after that many steps. */
  | { readonly do: 'abort'; readonly steps: number }
  /** Dies after that many disk changes of a flush and a forced compaction. `power` seeds a power loss; 0 for a kill. */
  | { readonly do: 'crash'; readonly changes: number; readonly power: number }
  | { readonly do: 'reopen'; readonly downtime: number; readonly togglesClock: boolean }
  | { readonly do: 'pass'; readonly time: number | 'to the next deadline' }
  | ToggleClock;

export interface History {
  /** What erases: background work with default options, or only `compact()`, without a grace period. */
  readonly by: 'background' | 'compact';
  /** Whether the WAL is flushed only when it has to be. */
  readonly flushesLate: boolean;
  /** Of the WAL: each process takes the next, in a circle. Default `'auto'`, which never compresses here. */
  readonly compression?: readonly WalCompression[];
  /** Jobs have small limits, and outputs of this size. Default: both are as in production. */
  readonly smallJobs?: { readonly targetBytes: number };
  /** What a stream is created with. */
  readonly streams: Readonly<Record<Name, StreamChanges>>;
  readonly steps: readonly Step[];
}

const oneOf = fc.constantFrom;
const record = <T>(fields: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> =>
  fc.record(fields, { noNullPrototype: true });

function weighted<T>(...choices: [number, fc.Arbitrary<T>][]): fc.Arbitrary<T> {
  return fc.oneof(...choices.map(([weight, arbitrary]) => ({ weight, arbitrary })));
}

const stream = oneOf(...NAMES);
const percent = oneOf(100, 0, 10, 30, 50, 70, 90, 99);
const deletionDeadline = oneOf(null, 30 * MINUTE, 30 * MINUTE, 2 * HOUR, 2 * DAY);
// Each names both limits, so that it replaces the last.
const NO_LIMITS = { maxAge: null, maxBytes: null };
const LIMITS = [{}, {}, {}, { maxAge: HOUR }, { maxAge: 2 * DAY }, { maxBytes: 50_000 }];
const retention = oneOf(...LIMITS.map((limits) => ({ ...NO_LIMITS, ...limits })));
const options = record({ deletionDeadline, retention });
const batch = record({
  count: oneOf(1, 2, 5, 12),
  bytes: oneOf(16, 16, 0, 1_000, 1_000, 20_000),
  key: fc.integer({ min: -1, max: 7 }),
  skew: oneOf(0, 0, 0, 0, 0, 0, -50 * MINUTE, -3 * DAY, HOUR, 10 * YEAR),
});
const batches = fc.array(batch, { minLength: 1, maxLength: 3 });
const setting = fc.oneof(
  record({ deletionDeadline }),
  record({ retention }),
  options,
  record({ cleanup: oneOf('compact', 'delete') }),
);

const append = record({ do: oneOf('append', 'append', 'publish'), stream, batches });
const change = weighted<Change>(
  [10, append],
  [8, record({ do: oneOf('trim', 'trim', 'truncate', 'storeOffset'), stream, percent })],
  [2, record({ do: oneOf('configure'), stream, options: setting })],
  [1, record({ do: oneOf('delete'), stream })],
  [3, record({ do: oneOf('flush') })],
);

const toggleClock = record({ do: oneOf('toggleClock') });
const interruption = weighted<Change | ToggleClock>([12, change], [1, toggleClock]);

const step = weighted<Step>(
  [24, change],
  [2, record({ do: oneOf('compact'), force: fc.boolean() })],
  [3, record({ do: oneOf('interrupt'), at: oneOf('start', 'end'), change: interruption })],
  [2, record({ do: oneOf('crash'), changes: oneOf(0, 0, 2, 4, 7, 11, 16, 22, 30), power: fc.nat(3) })],
  [2, record({ do: oneOf('reopen'), downtime: oneOf(0, HOUR, 3 * DAY), togglesClock: oneOf(false, false, true) })],
  [3, record({ do: oneOf('pass'), time: oneOf(MINUTE, 8 * MINUTE, 40 * MINUTE, 3 * HOUR, DAY) })],
  [2, record({ do: oneOf('pass'), time: oneOf('to the next deadline') })],
  [1, toggleClock],
);

export const anyHistory: fc.Arbitrary<History> = record<Required<Omit<History, 'smallJobs'>>>({
  by: oneOf('compact', 'background'),
  flushesLate: fc.boolean(),
  compression: oneOf<WalCompression[][]>(['auto'], ['auto'], ['always'], ['always', 'never', 'always']),
  streams: record({ plain: options, packed: options, keyed: options }),
  // Appends come first, so that the other steps have something to work on.
  steps: fc
    .tuple(fc.array(append, { maxLength: 8 }), fc.array(step, { maxLength: 40, size: 'max' }))
    .map((parts) => parts.flat()),
});

const wideBatch = record({
  count: oneOf(2, 5, 12),
  bytes: oneOf(16, 0, 1_000, 3_000),
  key: fc.nat(30),
  skew: oneOf(0),
});
const flushOfAll = wideBatch.map((keyed): Step[] => [
  ...NAMES.map((stream): Step => ({
    do: 'append',
    stream,
    batches: [stream === 'keyed' ? keyed : { ...keyed, bytes: 16 }],
  })),
  { do: 'flush' },
]);
const compaction = weighted<Step>(
  [2, record({ do: oneOf('compact'), force: fc.boolean() })],
  [3, record({ do: oneOf('abort'), steps: oneOf(1, 2, 3, 5) })],
  [2, record({ do: oneOf('interrupt'), at: oneOf('start', 'end'), change, skips: fc.nat(5) })],
  [1, record({ do: oneOf('crash'), changes: fc.integer({ min: 10, max: 80 }), power: fc.nat(3) })],
);
const round = fc.tuple(
  fc.array(flushOfAll, { minLength: 1, maxLength: 4 }),
  compaction,
  fc.array(step, { maxLength: 5 }),
);

/** Rounds of flushes, a compaction in small steps that is often interrupted, and any other steps. */
export const steppedHistory: fc.Arbitrary<History> = fc
  .tuple(anyHistory, oneOf(16_384, 16_384, 1_048_576), fc.array(round, { minLength: 2, maxLength: 5 }))
  .map(([history, targetBytes, rounds]) => ({ ...history, smallJobs: { targetBytes }, steps: rounds.flat(3) }));
