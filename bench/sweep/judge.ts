/** Decides whether a cell has stalled, and whether a row passes. */
import type { Cell, Outcome } from './cells.ts';

export type Measured = Cell & Outcome;

export const LOOK_INTERVAL = 100;
export const STALL_SECONDS = 2;
const LEAST_SHARE = 0.5;

/** Counts looks instead of time, so a long synchronous call lowers the rate, but is no stall. */
export class StallWatch {
  #progress = 0;
  #idleLooks = 0;

  /** Call it once in each `LOOK_INTERVAL`, with a number that grows whenever work is done. */
  hasStalled(progress: number, isFlushing: boolean): boolean {
    this.#idleLooks = isFlushing || progress !== this.#progress ? 0 : this.#idleLooks + 1;
    this.#progress = progress;
    return this.#idleLooks * LOOK_INTERVAL >= STALL_SECONDS * 1_000;
  }
}

/** Each cell with less than half the rate of a smaller call, after the fastest of those. */
function slowPairs(row: readonly Measured[]): [fast: Measured, slow: Measured][] {
  const sound = row.filter(({ fault }) => fault === undefined);
  return sound.flatMap((cell) => {
    const [fast] = sound.filter(({ records }) => records < cell.records).toSorted((a, b) => b.rate - a.rate);
    return fast !== undefined && cell.rate < LEAST_SHARE * fast.rate ? [[fast, cell]] : [];
  });
}

/** Measures both cells of a slow pair again, since noise can slow one or spare the other. A fault always stands. */
export async function measureRow(
  cells: readonly Cell[],
  measure: (cell: Cell, isRepeat: boolean) => Promise<Outcome>,
): Promise<Measured[]> {
  const row: Measured[] = [];
  for (const cell of cells) row.push({ ...cell, ...(await measure(cell, false)) });
  for (const index of new Set(slowPairs(row).flatMap((pair) => pair.map((cell) => row.indexOf(cell)))))
    row[index] = { ...cells[index]!, ...(await measure(cells[index]!, true)) };
  return row;
}

export function problemsOf(row: readonly Measured[], judgesRates: boolean): string[] {
  const name = ({ way, recordBytes, records, callers }: Cell): string =>
    `${way}, ${recordBytes} B x ${records}, ${callers} at once`;
  return [
    ...row.flatMap((cell) => (cell.fault === undefined ? [] : [`${name(cell)}: ${cell.fault}`])),
    ...(judgesRates ? slowPairs(row) : []).map(
      ([fast, slow]) => `${name(slow)}: ${(slow.rate / fast.rate).toFixed(2)}x the rate of calls of ${fast.records}`,
    ),
  ];
}
