/** What a workload is, and what the process of one measurement is told. */
import type { Engine } from './engines.ts';

export type Step = 'bare' | 'open' | 'create' | 'hold' | 'reopen' | 'burst' | 'single' | FixedStep | MemoryStep;
type FixedStep = 'in-turn' | 'temporary' | 'ingest';
type MemoryStep =
  | 'trickle'
  | 'devices'
  | 'inbox'
  | 'flood'
  | 'open-stores'
  | 'two-stores'
  | 'closed-stores'
  | 'idle-writer'
  | 'busy-writer'
  | 'kafka';

/** What a workload sets for all of its runs. */
export interface Conditions {
  /** `MILLRACE_MEMORY`. Default `none`, so that a container's limit changes no figure. */
  readonly budget?: string;
  /** How long the load lasts, or may last. The timeout is longer by this. */
  readonly seconds?: number;
  /** What each store is filled with. */
  readonly bytes?: number;
  /** Does not wait for compaction, which looks for work only every ten seconds. */
  readonly hurried?: boolean;
}

export interface FootprintJob extends Conditions {
  readonly step: Step;
  readonly engine: Engine;
  readonly dir: string;
  /** Streams, or the records of `burst` and `single`. A step that measures memory under load says what it counts. */
  readonly count: number;
}

/** Rounds of one step, in which the engines take turns. A `reopen` finds the store of the phase before it. */
export interface Phase {
  readonly workload: string;
  readonly step: Step;
  readonly rounds: number;
  readonly runs: readonly { readonly engine: Engine; readonly count: number }[];
  readonly conditions?: Conditions | undefined;
}

export interface Workload {
  readonly name: string;
  readonly steps: readonly [step: Step, rounds: number, runs: Phase['runs']][];
  readonly conditions?: Conditions;
}
