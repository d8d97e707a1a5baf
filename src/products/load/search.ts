/** Searches for the highest steady rate that meets the thresholds, by doubling and then by bisection. */
import { isMillraceError } from '../../errors/millrace-error.ts';
import { TRIAL_DRAIN_MAX } from './consumer-watch.ts';
import type { LoadOptions } from './options.ts';
import { outcomeOf } from './outcome.ts';
import type { LoadResult, LoadTrial } from './result.ts';
import { isOnConsumers, isOnSpeed } from './thresholds.ts';
import { backlog, blame, losses, RATE_SHARE_MIN, rateText, shortfall, slowFollowers } from './verdict.ts';

/** The search ends when a rate that failed is at most this many times one that passed. */
const PRECISION = 1.05;
/** While no trial has passed. A threshold that no rate meets should not take long to find. */
const STEP_DOWN = 4;

/** Returns the best trial, or else the last. One that fails its verification ends the search, and is returned. */
export async function findMax(
  firstRate: number,
  test: (rate: number) => Promise<LoadResult>,
  { signal, onTrial }: Pick<LoadOptions, 'signal' | 'onTrial'>,
): Promise<LoadResult> {
  const trials: LoadTrial[] = [];
  let last = await test(firstRate);
  let best: LoadResult | undefined;
  let limit: LoadTrial | undefined;
  let failure: { readonly error: string } | undefined;
  while (signal?.aborted !== true) {
    const trial = trialOf(last);
    trials.push(trial);
    onTrial?.(trial);
    if (trial.passed) best = last;
    const passed = best?.settings.rate ?? 0;
    const failed = Math.min(...trials.map(({ rate }) => rate).filter((rate) => rate > passed));
    const failures = trials.filter(({ rate }) => rate === failed);
    limit = failures.at(-1);
    // One pause can fail a trial at any rate, so the failure that ends the search must happen twice.
    const rate = nextRate(passed, failed) ?? (failures.length === 1 ? failed : undefined);
    if (rate === undefined || last.verification?.ok === false) break;
    if (last.consumers?.drain === null && last.consumers.waited >= TRIAL_DRAIN_MAX) {
      failure = { error: 'the backlog of the consumers would count against the next trial: start at a lower rate' };
      break;
    }
    try {
      last = await test(rate);
    } catch (error) {
      if (!isMillraceError(error)) throw error;
      failure = { error: `${error.code}: ${error.message}` };
      break;
    }
  }
  const isInterrupted = signal?.aborted === true;
  const result = {
    ...(last.verification?.ok === false && !isInterrupted ? last : (best ?? last)),
    ...(isInterrupted && { interrupted: String(signal.reason) }),
    search: {
      maxRate: best?.settings.rate ?? null,
      limitedBy: limit?.limitedBy ?? null,
      trials,
      ...(!isInterrupted && failure),
    },
  };
  return { ...result, outcome: outcomeOf(result) };
}

function nextRate(passed: number, failed: number): number | undefined {
  if (failed === Infinity) return 2 * passed;
  if (failed <= Math.max(passed + 1, PRECISION * passed)) return undefined;
  return Math.ceil(passed === 0 ? failed / STEP_DOWN : (passed + failed) / 2);
}

function trialOf(result: LoadResult): LoadTrial {
  const { settings, verdict, latency, endToEnd, consumers, thresholds, verification } = result;
  // A lower rate does not help to meet a lower bound such as `rate>=19000`, so only the search's result is held to it.
  const bounds = thresholds.filter(({ operator }) => !operator.startsWith('>'));
  const missed = bounds.filter(({ met }) => !met);
  const errors = bounds.some(({ metric }) => metric === 'errors') ? [] : losses(result);
  const isFew = result.acknowledged < RATE_SHARE_MIN * settings.rate * settings.seconds;
  const behind = [...(isFew ? [rateText(verdict)] : shortfall(result, verdict, leastDelay(result))), ...errors];
  const boundsLatency = bounds.some(isOnSpeed);
  if (!boundsLatency) behind.push(...backlog(result));
  const unread = boundsLatency ? [] : slowFollowers(result);
  const reasons = [
    ...(verification?.ok === false ? ['the verification failed'] : []),
    ...missed.map(({ threshold }) => `missed ${threshold}`),
    ...behind,
    ...unread,
  ];
  const areReaders =
    behind.length === 0 && missed.every((one) => isOnConsumers(one) || one.metric.startsWith('follower'));
  const readers = missed.some(isOnConsumers) ? 'consumers' : 'followers';
  const passed = reasons.length === 0;
  const limitedBy = passed ? null : limitOf(result, areReaders ? readers : undefined);
  const figures = { achievedRate: verdict.achievedRate, latency, endToEnd, ...(consumers && { consumers }) };
  return { rate: settings.rate, ...figures, passed, reasons, limitedBy };
}

/** Seconds that answers took even at the best of times, as over a long distance. That is no backlog. */
function leastDelay({ samples }: LoadResult): number {
  const times = samples.flatMap(({ latency }) => latency?.p99 ?? []);
  return times.length === 0 ? 0 : Math.min(...times) / 1_000;
}

/** `readers` are given if only they were too slow. */
function limitOf(result: LoadResult, readers: 'consumers' | 'followers' | undefined): LoadTrial['limitedBy'] {
  const { failed, unanswered, verification } = result;
  if (Object.keys(failed).length > 0 || unanswered > 0 || verification?.ok === false) return 'store';
  if (readers !== undefined) return readers;
  return blame(result)[0] === 'sender' ? 'generator' : 'store';
}
