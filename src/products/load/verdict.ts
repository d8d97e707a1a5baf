/** Whether a load test kept up with its schedule, and if not, why. Pure. */
import { count, counted } from '../command/text.ts';
import { scaled, significant } from '../report/format.ts';
import { recordsDue, segmentsOf } from './profile.ts';
import type { LoadFigures, LoadVerdict } from './result.ts';

/** Of the asked rate. */
export const RATE_SHARE_MIN = 0.95;
/** Seconds that the last acknowledgement may always take: in a short test, one sync is a large share. */
const LAST_ANSWER = 0.1;
/** Milliseconds at p99: more is a backlog, even if it was worked off before the end. */
const LATENCY_MAX = 1_000;
/** Milliseconds by which the median may end above its best: a long test hides a small shortfall in its mean rate. */
const GROWTH_MAX = 250;
/** Of the samples: those that count as the end. */
const END_SHARE = 0.1;
const END_SAMPLES_MIN = 2;
const UTILIZATION_MAX = 0.9;

export function verdictOf(figures: LoadFigures): LoadVerdict {
  const { settings, seconds, interrupted } = figures;
  const askedRate = recordsDue(segmentsOf(settings), Infinity) / settings.seconds;
  const rates = { askedRate, achievedRate: achievedRateOf(figures) };
  if (interrupted !== undefined) {
    const reasons = [`${interrupted} ended it after ${seconds.toFixed(1)} of ${settings.seconds} s`];
    return { keptUp: null, ...rates, behind: null, reasons };
  }
  const lost = losses(figures);
  if (figures.sent === 0 && lost.length === 0) {
    return { keptUp: null, ...rates, behind: null, reasons: ['no record was sent'] };
  }
  const late = [...shortfall(figures, rates), ...backlog(figures)];
  if (lost.length > 0 || late.length > 0) {
    const [behind, why] = lost.length > 0 ? (['store', []] as const) : blame(figures);
    return { keptUp: false, ...rates, behind, reasons: [...lost, ...late, ...why] };
  }
  const reasons = slowFollowers(figures);
  return { keptUp: reasons.length === 0, ...rates, behind: reasons.length === 0 ? null : 'followers', reasons };
}

export function achievedRateOf(figures: LoadFigures): number {
  const { settings, seconds, acknowledged, interrupted } = figures;
  if (interrupted !== undefined) return seconds > 0 ? acknowledged / seconds : 0;
  // The last record is due before the schedule ends.
  return acknowledged / Math.max(answeredSeconds(figures), settings.seconds);
}

/** Without the wait for answers that never came. */
function answeredSeconds({ seconds, unanswered, samples }: LoadFigures): number {
  return (unanswered > 0 ? samples.findLast(({ latency }) => latency !== undefined)?.seconds : undefined) ?? seconds;
}

export function losses({ failed, unsent, unanswered }: LoadFigures): string[] {
  const reasons = Object.entries(failed).map(([code, records]) => `${count(records)} refused with ${code}`);
  if (unsent > 0) reasons.push(`${count(unsent)} never sent`);
  if (unanswered > 0) reasons.push(`${count(unanswered)} never acknowledged`);
  return reasons;
}

type Rates = Pick<LoadVerdict, 'askedRate' | 'achievedRate'>;

/** `excused`: seconds by which the last answer may come later still. */
export function shortfall(figures: LoadFigures, rates: Rates, excused: number = 0): string[] {
  const { seconds } = figures.settings;
  const limit = Math.max(seconds / RATE_SHARE_MIN, seconds + LAST_ANSWER) + excused;
  return answeredSeconds(figures) <= limit ? [] : [rateText(rates)];
}

export function rateText({ askedRate, achievedRate }: Rates): string {
  const percent = Math.floor((achievedRate / askedRate) * 100);
  return `${scaled(achievedRate)} of ${scaled(askedRate)} records/s (${percent} %)`;
}

/** The flags that bound what is in flight. */
export function windowFlags({ target, publishers }: LoadFigures['settings']): string {
  return `${target === 'server' ? `${publishers ? '--producers, ' : ''}--connections or ` : ''}--max-in-flight`;
}

export function backlog({ latency, samples }: LoadFigures): string[] {
  if (latency.p99 > LATENCY_MAX) return [`p99 latency ${significant(latency.p99)} ms`];
  const medians = samples.flatMap((sample) => sample.latency?.p50 ?? []);
  const best = Math.min(...medians);
  const last = Math.min(...medians.slice(-Math.max(END_SAMPLES_MIN, Math.ceil(medians.length * END_SHARE))));
  return last > best + GROWTH_MAX ? [`median latency grew from ${significant(best)} to ${significant(last)} ms`] : [];
}

/** A record is late because it was sent late or answered late. A sender that waits for answers is not to blame. */
export function blame(figures: LoadFigures): readonly ['store' | 'sender', readonly string[]] {
  const { latency, lateness, heldSeconds, senderUtilization, settings } = figures;
  // Answers that have arrived wait for such a thread, which looks like a slow server.
  if (settings.target === 'server' && senderUtilization > UTILIZATION_MAX) {
    return ['sender', [`the sending thread was busy ${Math.round(100 * senderUtilization)} % of the time`]];
  }
  if (lateness.p99 < latency.p99 / 2) return ['store', []];
  if (heldSeconds * 1_000 < lateness.max / 2) {
    return ['sender', [`records sent up to ${significant(lateness.max)} ms late by a busy or paused thread`]];
  }
  return ['store', [`${significant(heldSeconds)} s spent waiting at ${windowFlags(settings)}`]];
}

export function slowFollowers({ settings, followersCaughtUp, endToEnd }: LoadFigures): string[] {
  const left = settings.followers - followersCaughtUp;
  return [
    ...(left > 0 ? [`${counted(left, 'follower')} did not reach the end`] : []),
    ...(endToEnd.p99 > LATENCY_MAX ? [`p99 from due to read ${significant(endToEnd.p99)} ms`] : []),
  ];
}
