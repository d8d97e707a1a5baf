/** What the command and its threads say to each other. Types only: importing this runs nothing. */
import type { PayloadPart } from './makers.ts';
import type { Phase } from './plan.ts';
import type { LoadSource, SenderCounts } from './sender.ts';
import type { LoadSettings } from './settings.ts';
import type { ThreadAccess } from './targets.ts';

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

/** With the histograms as text. */
type SerializedCounts = Omit<SenderCounts, 'latency' | 'lateness'> & Readonly<Record<'latency' | 'lateness', string>>;
type SenderState = Pick<LoadSource, 'inFlight' | 'unsent' | 'held' | 'utilization'>;

/** From a thread. */
export type LoadReply =
  | { readonly type: 'ready' }
  /** It wants the next part of the payload file. */
  | { readonly type: 'more' }
  /** What has happened since the last one. */
  | { readonly type: 'counts'; readonly counts: SerializedCounts; readonly state: SenderState }
  /** An order is carried out. The last counts of a schedule came before. `refusal` is the result of `open`. */
  | { readonly type: 'done'; readonly refusal?: string | undefined };
