/** Rounds in which the sides of a comparison take turns. */

/** The order of a round, from 1. A run inherits caches and the disk's backlog, so each goes first in turn. */
export function rotated<Item>(items: readonly Item[], round: number): Item[] {
  const first = (round - 1) % items.length;
  return [...items.slice(first), ...items.slice(0, first)];
}

/** The samples of each side, by round. The sides must be distinct. */
export async function inRounds<const Sides extends readonly unknown[], Sample>(
  sides: Sides,
  rounds: number,
  measure: (side: Sides[number], round: number) => Sample | Promise<Sample>,
  order: (sides: readonly Sides[number][], round: number) => Sides[number][] = rotated,
): Promise<{ [Index in keyof Sides]: Sample[] }> {
  const samples = sides.map((): Sample[] => []);
  for (let round = 1; round <= rounds; round += 1)
    for (const side of order(sides, round)) samples[sides.indexOf(side)]!.push(await measure(side, round));
  return samples as { [Index in keyof Sides]: Sample[] };
}

/** One figure of each sample. */
export function column<Sample, Key extends keyof Sample>(samples: readonly Sample[], key: Key): Sample[Key][] {
  return samples.map((sample) => sample[key]);
}
