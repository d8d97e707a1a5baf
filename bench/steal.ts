/** Steal time: the share of CPU time that a virtual machine's host gave to others. It slows engines unequally. */
import { existsSync, readFileSync } from 'node:fs';

const STEAL_MAX = 0.05;
/** The column of /proc/stat. Those behind it count time a second time. */
const STEAL = 7;

/** Of one round. */
export interface Steal {
  /** Of the attempt that was kept; absent where the system does not tell. */
  readonly share?: number;
  readonly repeats: number;
}

/** Of a whole run. */
export interface StealSummary {
  readonly highest?: number;
  readonly repeats: number;
  /** What has a round that stayed above the limit. The run is noisy unless this is empty. */
  readonly noisy: readonly string[];
}

/** Of all processors, by kind of work; empty where the system does not tell. */
export function processorTicks(): number[] {
  if (!existsSync('/proc/stat')) return [];
  const [, ...columns] = readFileSync('/proc/stat', 'utf8').split(/\s+/, STEAL + 2);
  return columns.map(Number);
}

export function stealBetween(before: readonly number[], after: readonly number[]): number | undefined {
  const ticks = after.map((value, column) => value - before[column]!);
  const stolen = ticks[STEAL];
  if (stolen === undefined) return undefined;
  // A single tick may be rounding alone, and would condemn a short round.
  return stolen <= 1 ? 0 : stolen / ticks.reduce((sum, value) => sum + value);
}

/** Repeats a round above the limit, at most `repeatsMax` times. Keeps the quietest attempt, whatever it measured. */
export async function quietRound<Value>(
  attempt: () => Promise<Value>,
  repeatsMax: number,
  ticks: () => readonly number[] = processorTicks,
): Promise<{ value: Value; steal: Steal }> {
  let kept: { value: Value; share: number } | undefined;
  for (let repeats = 0; ; repeats += 1) {
    const before = ticks();
    const value = await attempt();
    const share = stealBetween(before, ticks());
    if (share === undefined) return { value, steal: { repeats } };
    if (kept === undefined || share < kept.share) kept = { value, share };
    if (share <= STEAL_MAX || repeats >= repeatsMax)
      return { value: kept.value, steal: { share: kept.share, repeats } };
  }
}

export function summariseSteal(
  parts: readonly { readonly name: string; readonly steal?: readonly Steal[] }[],
): StealSummary {
  const rounds = parts.flatMap(({ steal = [] }) => steal);
  const shares = rounds.flatMap(({ share }) => share ?? []);
  return {
    ...(shares.length === 0 ? {} : { highest: Math.max(...shares) }),
    repeats: rounds.reduce((sum, { repeats }) => sum + repeats, 0),
    noisy: parts.filter(({ steal = [] }) => steal.some(({ share = 0 }) => share > STEAL_MAX)).map(({ name }) => name),
  };
}

export function isNoisy(summary: StealSummary | undefined): boolean {
  return summary !== undefined && summary.noisy.length > 0;
}

const ADVICE = 'Other virtual machines took that much CPU time: run it again later, or raise --repeats.';

export function stealText(summary: StealSummary | undefined): string {
  if (summary?.highest === undefined) return 'Steal time: unknown.';
  const { highest, repeats, noisy } = summary;
  const facts = `Steal time: at most ${(highest * 100).toFixed(1)}% in a round that was kept. Repeats: ${repeats}.`;
  if (!isNoisy(summary)) return facts;
  return `NOISY RUN: steal time stayed above ${STEAL_MAX * 100}% in ${noisy.join(', ')}. ${ADVICE} ${facts}`;
}
