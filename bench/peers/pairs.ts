/** Compares two builds by rounds. The two runs of a round are neighbours, so a slow minute affects both. */

export interface PairedRatio {
  /** The geometric mean of the rounds' ratios. */
  readonly ratio: number;
  readonly rounds: number;
  /** The 95% confidence interval; from 0 to infinity after one round. */
  readonly low: number;
  readonly high: number;
}

/** Student's t for that interval, from two rounds on. The last value stands for all later ones. */
const T_95: readonly number[] = [12.71, 4.3, 3.18, 2.78, 2.57, 2.45, 2.36, 2.31, 2.26, 2.23, 2.2, 2.18, 2.16, 2.14];
/** Keeps a ratio that lies on its limit from taking all further rounds. */
const DISTANCE_MIN = 0.03;

/** `undefined` unless both have a positive sample of each round. */
export function pairedRatio(own: readonly number[], reference: readonly number[]): PairedRatio | undefined {
  const rounds = own.length;
  const logs = own.map((value, round) => Math.log(value / (reference[round] ?? NaN)));
  if (rounds === 0 || rounds !== reference.length || !logs.every(Number.isFinite)) return undefined;
  if (rounds === 1) return { ratio: own[0]! / reference[0]!, rounds, low: 0, high: Infinity };
  const mean = logs.reduce((sum, log) => sum + log) / rounds;
  const variance = logs.reduce((sum, log) => sum + (log - mean) ** 2, 0) / (rounds - 1);
  const margin = (T_95[rounds - 2] ?? T_95.at(-1)!) * Math.sqrt(variance / rounds);
  return { ratio: Math.exp(mean), rounds, low: Math.exp(mean - margin), high: Math.exp(mean + margin) };
}

interface Limited {
  readonly limit: number;
  readonly paired?: PairedRatio;
}

/** Of those whose interval includes their limit, the one with the least evidence, on whichever side it lies. */
export function leastCertain<Item extends Limited>(items: readonly Item[]): Item | undefined {
  const open = items.flatMap((item) => {
    const { limit, paired } = item;
    if (paired === undefined || limit < paired.low || limit > paired.high) return [];
    return [{ item, evidence: (Math.abs(Math.log(paired.ratio / limit)) + DISTANCE_MIN) * Math.sqrt(paired.rounds) }];
  });
  return open.sort((left, right) => left.evidence - right.evidence)[0]?.item;
}
