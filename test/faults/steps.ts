/** What a workload does to a store, as plain data: drawn from a seed, and taken apart when a failure is shrunk. */
import type { Random } from '../../src/base/random.ts';
import type { StreamOptions, WalCompression } from '../../src/index.ts';
import { drawTransfer, type Transfer } from '../support/teller.ts';

/** An append in a backlog. `noise`: the share of its value that does not compress, in hundredths. */
export interface NoisyAppend {
  readonly stream: string;
  readonly size: number;
  readonly noise: number;
}

export type Step =
  /** Several appends at once; `wait`: until they are acknowledged. */
  | { readonly do: 'append'; readonly stream: string; readonly sizes: readonly number[]; readonly wait: boolean }
  | { readonly do: 'appendMany'; readonly stream: string; readonly sizes: readonly number[]; readonly wait: boolean }
  /** The appends of each block come in a tick of their own, and the WAL writes only after the last. */
  | { readonly do: 'backlog'; readonly blocks: readonly (readonly NoisyAppend[])[]; readonly wait: boolean }
  /**
   * Transfers that all rest on the same balances, so those with an account in common race. They are committed tick by
   * tick as in a backlog. `fullRing`: behind appends that leave no room.
   */
  | {
      readonly do: 'transfer';
      readonly ticks: readonly (readonly Transfer[])[];
      readonly fullRing: boolean;
      readonly wait: boolean;
    }
  /** Ids that follow the last one; `again`: with the last two before them once more. */
  | {
      readonly do: 'publish';
      readonly stream: string;
      readonly count: number;
      readonly again: boolean;
      readonly wait: boolean;
    }
  /** A share of what the stream holds, in hundredths. */
  | {
      readonly do: 'storeOffset';
      readonly stream: string;
      readonly share: number;
      readonly durable: boolean;
      readonly wait: boolean;
    }
  | { readonly do: 'trim'; readonly stream: string; readonly share: number; readonly wait: boolean }
  | { readonly do: 'truncate'; readonly stream: string; readonly share: number; readonly wait: boolean }
  | { readonly do: 'configure'; readonly stream: string; readonly options: StreamOptions; readonly wait: boolean }
  | { readonly do: 'delete'; readonly stream: string; readonly wait: boolean }
  | { readonly do: 'flush'; readonly wait: boolean }
  | { readonly do: 'compact'; readonly wait: boolean }
  /** Lets time pass: timers, retention and grace periods. */
  | { readonly do: 'pass'; readonly milliseconds: number }
  /** Closes the store, and opens it with slots of another number. */
  | { readonly do: 'reopen'; readonly slots: number }
  | { readonly do: 'openSecond' }
  | { readonly do: 'readBeside' }
  /** Loses power, or the process alone; the store is opened again. */
  | { readonly do: 'crash'; readonly power: boolean; readonly seed: number };

export type Mode = 'local' | 'diskless';

export interface Workload {
  readonly mode: Mode;
  /** Whether the disk offers direct I/O. */
  readonly direct: boolean;
  readonly steps: readonly Step[];
  /** Of the WAL. Each opening takes one of them. */
  readonly compression: readonly WalCompression[];
  readonly slotBytes: number;
  /** Compaction has small limits and outputs, and there are more keys. Default false. */
  readonly hasSmallJobs?: boolean;
}

export const SLOT_BYTES: number = 64 * 1024;
/** Holds one large transfer. */
const LARGE_SLOT_BYTES = 1_536 * 1024;
/** Every state of a workload with large transfers takes megabytes to check. */
const LARGE_STEPS_MAX = 6;

/** The first is for publishers alone, the last is compacted by key. */
export const PUBLISHED = 'published';
export const KEYED = 'keyed';
const PLAIN: readonly string[] = ['plain', 'other'];
const ALL: readonly string[] = [PUBLISHED, KEYED, ...PLAIN];

const SIZES: readonly number[] = [0, 1, 20, 100, 700, 3_000, 9_000];
/** The flush reuses what was compressed of the largest. */
const BACKLOG_SIZES: readonly number[] = [20, 700, 3_000, 3_000, 9_000, 17_000];

export function drawWorkload(random: Random, length: number): Workload {
  const mode = random.below(4) === 0 ? 'diskless' : 'local';
  const direct = random.below(4) > 0;
  const steps = Array.from({ length }, () => drawStep(random, mode));
  const workload = { mode, direct, steps, compression: ['auto'], slotBytes: SLOT_BYTES } as const;
  if (mode === 'diskless' || random.below(2) === 0) return workload;
  const compression = ['always', 'always', 'always', 'always', 'auto', 'never'] as const;
  return { ...workload, steps: steps.map((step) => forCompression(random, step)), compression };
}

/** Puts transfers in the place of the first step and of most appends. One workload in four gets large ones. */
export function withTransfers(random: Random, workload: Workload): Workload {
  const large = random.below(4) === 0;
  const some = <T>(most: number, draw: () => T): T[] => Array.from({ length: 1 + random.below(most) }, draw);
  const steps = workload.steps.slice(0, large ? LARGE_STEPS_MAX : undefined).map((step, index): Step => {
    const appends = ['append', 'appendMany', 'backlog', 'publish'].includes(step.do);
    if (index > 0 && (!appends || random.below(4) === 0)) return step;
    const ticks = some(3, () => some(2, () => drawTransfer(random, large && random.below(2) === 0)));
    return { do: 'transfer', ticks, fullRing: !large && random.below(5) === 0, wait: random.below(3) > 0 };
  });
  return { ...workload, steps, slotBytes: large ? LARGE_SLOT_BYTES : SLOT_BYTES };
}

/** Three rounds of flushes of several streams, a compaction in small steps, and a few of the workload's steps. */
export function withSmallJobs(random: Random, workload: Workload): Workload {
  const flush = (size: number): Step[] => [
    ...PLAIN.map((stream): Step => ({ do: 'append', stream, sizes: [20], wait: false })),
    { do: 'appendMany', stream: KEYED, sizes: Array.from({ length: 6 + random.below(6) }, () => size), wait: true },
    { do: 'flush', wait: true },
  ];
  const steps = [20, 1_000, 20].flatMap((size, round): Step[] => [
    ...flush(size),
    ...flush(size),
    { do: 'compact', wait: random.below(3) > 0 },
    ...workload.steps.slice(3 * round, 3 * round + 3),
  ]);
  return { ...workload, steps, hasSmallJobs: true };
}

/** Makes backlogs of some appends, and sets deadlines, so that the gaps behind compressed writes are erased. */
function forCompression(random: Random, step: Step): Step {
  if (step.do === 'configure') return { ...step, options: { ...step.options, deletionDeadline: 60_000 } };
  if (step.do !== 'appendMany' && (step.do !== 'append' || random.below(3) > 0)) return step;
  const pick = <T>(from: readonly T[]): T => from[random.below(from.length)] as T;
  const blocks = Array.from({ length: 2 + random.below(3) }, () => {
    const noise = pick([0, 30, 30, 60, 100]);
    return Array.from({ length: 1 + random.below(3) }, () => ({
      stream: pick(PLAIN),
      size: pick(BACKLOG_SIZES),
      noise,
    }));
  });
  return { do: 'backlog', blocks, wait: step.wait };
}

function drawStep(random: Random, mode: Mode): Step {
  const pick = <T>(from: readonly T[]): T => from[random.below(from.length)] as T;
  const wait = random.below(3) > 0;
  const sizes = (most: number): number[] => Array.from({ length: 1 + random.below(most) }, () => pick(SIZES));
  const stream = pick([...PLAIN, ...PLAIN, KEYED]);
  const share = random.below(101);
  const draw = random.below(100);
  if (draw < 26) return { do: 'append', stream, sizes: sizes(5), wait };
  if (draw < 36) return { do: 'appendMany', stream, sizes: sizes(4), wait };
  if (draw < 46)
    return { do: 'publish', stream: PUBLISHED, count: 1 + random.below(4), again: random.below(3) === 0, wait };
  if (draw < 54) return { do: 'storeOffset', stream: pick(ALL), share, durable: random.below(2) === 0, wait };
  if (draw < 61) return { do: 'trim', stream: pick(ALL), share, wait };
  if (draw < 66) {
    return mode === 'local' ? { do: 'truncate', stream: pick(PLAIN), share, wait } : { do: 'flush', wait };
  }
  if (draw < 70) return { do: 'configure', stream: pick(PLAIN), options: drawOptions(random), wait };
  if (draw < 73) return { do: 'delete', stream: pick(PLAIN), wait };
  if (draw < 82) return { do: 'flush', wait };
  if (draw < 87) return { do: 'compact', wait };
  if (draw < 91) return { do: 'pass', milliseconds: pick([1, 150, 400, 6_000, 70_000]) };
  if (draw < 94) return { do: 'reopen', slots: pick([2, 2, 3, 4]) };
  if (draw < 96) return { do: pick(['openSecond', 'readBeside'] as const) };
  return { do: 'crash', power: random.below(3) > 0, seed: random.uint32() };
}

function drawOptions(random: Random): StreamOptions {
  const compression = (['zstd', 'lz4', 'none', 'none'] as const)[random.below(4)]!;
  const maxBytes = random.below(2) === 0 ? undefined : 5_000 + random.below(40_000);
  return maxBytes === undefined ? { compression } : { compression, retention: { maxBytes } };
}
