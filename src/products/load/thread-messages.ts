/** What the command and its threads say to each other. Types only: importing this runs nothing. */
import type { ProducerHandle } from '../../index.ts';
import type { PayloadPart } from './makers.ts';
import type { Phase } from './plan.ts';
import type { LoadSettings } from './settings.ts';

export interface ServerAccess {
  readonly url: string;
  readonly token: string;
}

export type ThreadAccess = ServerAccess | { readonly handle: ProducerHandle };

/** What a thread is started with. */
export interface LoadThreadData {
  /** Among the threads, from 0. */
  readonly number: number;
  readonly access: ThreadAccess;
  /** The names of the streams that it takes, by their numbers. */
  readonly streams: ReadonlyMap<number, string>;
  /** With its share of producers and connections. */
  readonly settings: LoadSettings;
  readonly ledger: SharedArrayBuffer | undefined;
}

/** To a thread. */
export type LoadOrder =
  /** Send this phase, which begins at `start` of `preciseNow`. */
  | { readonly type: 'run'; readonly phase: Phase; readonly start: number }
  | { readonly type: 'part'; readonly part: PayloadPart | Error }
  /** For its connections. */
  | { readonly type: 'open'; readonly count: number }
  | { readonly type: 'close' }
  | { readonly type: 'stop' };

/** From a thread. */
export type LoadReply =
  | { readonly type: 'ready' }
  /** It wants the next part of the payload file. */
  | { readonly type: 'more' }
  /** What has happened since the last one. */
  | {
      readonly type: 'counts';
      readonly sent: number;
      readonly bytes: number;
      readonly acknowledged: number;
      readonly failed: readonly (readonly [string, number])[];
      /** Packed histograms. */
      readonly latency: string;
      readonly lateness: string;
      readonly inFlight: number;
      readonly unsent: number;
      readonly held: number;
      readonly utilization: number;
    }
  /** An order is carried out. The last counts of a schedule came before. `refusal` is the result of `open`. */
  | { readonly type: 'done'; readonly refusal?: string | undefined };
