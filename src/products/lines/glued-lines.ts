/** Finds lines that hold several JSON objects. A search comes first, because a scan costs more than storing a line. */
import type { ValueRanges } from '../../internal.ts';
import { gluedAdvice, type OptionNames } from '../../text/input-forms.ts';

const SEAMS: readonly string[] = ['}{', '} {'];

/** What is wrong with each such line, by its index, in the order of the lines. */
export function gluedLines(lines: ValueRanges, names: OptionNames): [number, string][] {
  const text = lines.bytes.subarray(lines.ranges[0], lines.ranges.at(-1));
  if (!SEAMS.some((seam) => text.includes(seam))) return [];
  return lines.values().flatMap((line, index): [number, string][] => {
    const advice = SEAMS.some((seam) => line.includes(seam)) ? gluedAdvice(line, names) : undefined;
    return advice === undefined ? [] : [[index, advice]];
  });
}
