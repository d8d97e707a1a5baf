/** Numbers the records of a test: first those of the warm-up, and in turns those of each sender. Pure. */
import { Schedule, type Segment, segmentsOf } from './profile.ts';
import type { LoadSettings } from './settings.ts';

/** One sender's share of the warm-up or of the measurement. */
export interface Phase {
  readonly segments: readonly Segment[];
  /** Of sender 0. */
  readonly firstId: number;
  /** From the start. What is not sent by then never is. */
  readonly maxSeconds: number;
}

export interface Plan {
  readonly senders: number;
  readonly warmUp: Phase;
  readonly measured: Phase;
  /** Of all senders and both phases. */
  readonly records: number;
}

export function sendersOf({ threads }: Pick<LoadSettings, 'threads'>): number {
  return Math.max(1, threads);
}

/** The most requests that each sender can have in flight; only for a server. */
export function connectionsOf(settings: LoadSettings): number | undefined {
  const { connections, publishers, producers, streams, maxInFlight } = settings;
  // A publisher has one request in flight on each of its streams.
  const usable = publishers ? Math.max(producers, streams) : Infinity;
  return connections && Math.min(Math.ceil(connections / sendersOf(settings)), usable, maxInFlight);
}

/** The number of a made-up record's key. */
export function keyNumberOf(id: number, settings: Pick<LoadSettings, 'threads' | 'keys'>): number {
  return Math.floor(id / sendersOf(settings)) % settings.keys;
}

/** Why the schedule lacks the load that the settings ask for, if it does. */
export function missingLoad(settings: LoadSettings): string | undefined {
  const { profile, rate, lowRate, seconds, period } = settings;
  const countOf = (changed: Partial<LoadSettings>): number =>
    new Schedule(planOf({ ...settings, ...changed }, false).measured.segments).count;
  const count = countOf({});
  if (count === 0) return `no record is due within ${seconds} s: raise --rate or --seconds`;
  if (profile === 'burst' && seconds < period) {
    return `no whole burst is sent within ${seconds} s: raise --seconds to the --period of ${period}`;
  }
  if (profile === 'steady' || rate === lowRate || count !== countOf({ rate: lowRate })) return undefined;
  return `no ${profile} is sent within ${seconds} s, only the low rate: raise --rate`;
}

/** A trial of a search may ask for far too much, so it does not work off its backlog. */
export function planOf(settings: LoadSettings, isTrial: boolean): Plan {
  const senders = sendersOf(settings);
  const segments = segmentsOf({ ...settings, rate: settings.rate / senders, lowRate: settings.lowRate / senders });
  const rate = segments[0]?.from ?? 0;
  const { seconds, warmUpSeconds } = settings;
  const warmUp = warmUpSeconds === 0 ? [] : [{ seconds: warmUpSeconds, from: rate, to: rate }];
  const firstId = senders * new Schedule(warmUp).count;
  return {
    senders,
    warmUp: { segments: warmUp, firstId: 0, maxSeconds: isTrial ? warmUpSeconds : Infinity },
    measured: { segments, firstId, maxSeconds: isTrial ? 1.1 * seconds + 1 : Infinity },
    records: firstId + senders * new Schedule(segments).count,
  };
}
