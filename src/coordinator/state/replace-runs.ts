/**
 * Swapping runs for the runs that a job wrote from them. Planned as a whole per stream, without changing anything, so
 * that the same plan first decides whether a commit is sound and then carries it out.
 */
import type { ReplacingRun } from './event.ts';
import type { StreamRow } from './rows.ts';
import { countTracking, countVisible, isBelow, killRun } from './run-links.ts';
import { RUN } from './run-table.ts';
import type { State } from './state.ts';
import { indexOf, releaseHeld } from './stream-runs.ts';

/** One output run and the live rows it takes the place of, in stream order. */
export interface Replacement {
  readonly run: ReplacingRun;
  readonly parents: readonly number[];
  /** Its own row, once that is made. */
  row: number;
}

/** What a job does to one stream. */
export interface StreamReplacement {
  readonly stream: StreamRow;
  readonly replacements: readonly Replacement[];
  readonly dropped: readonly number[];
}

/** A place in the new stretch of the list: a run that stays, or the place of a replacement. */
export type StretchItem = number | Replacement;

/** The part of a stream's list that changes. */
export interface Stretch {
  readonly from: number;
  readonly count: number;
  readonly items: readonly StretchItem[];
}

/** For slicing: what a pass over the plan costs. */
export function planWork({ replacements, dropped }: StreamReplacement): number {
  return replacements.reduce((work, { parents }) => work + 1 + parents.length / 2, 1 + dropped.length);
}

/**
 * Lays out the list between the first and the last row that changes. Returns a sentence instead when the rows do not
 * follow each other as they must.
 */
export function layOutStretch(state: State, plan: StreamReplacement): Stretch | string {
  const { stream } = plan;
  const changes: { readonly at: number; readonly replacement: Replacement | undefined }[] = plan.replacements.map(
    (replacement) => ({ at: indexOf(state, stream, replacement.parents[0] as number), replacement }),
  );
  for (const row of plan.dropped) changes.push({ at: indexOf(state, stream, row), replacement: undefined });
  if (changes.length > 1) changes.sort((left, right) => left.at - right.at);
  const from = changes[0]?.at ?? 0;
  const items: StretchItem[] = [];
  let index = from;
  for (const { at, replacement } of changes) {
    if (at < index) return 'a run is replaced twice';
    while (index < at) items.push(stream.runs.at(index++));
    if (replacement === undefined) {
      index += 1;
      continue;
    }
    for (const parent of replacement.parents) {
      if (index === stream.runs.length || stream.runs.at(index++) !== parent) {
        return `the parents of the run at offset ${replacement.run.firstOffset} do not follow each other`;
      }
    }
    items.push(replacement);
  }
  return { from, count: index - from, items };
}

/** The offset at which readers stop in a replacing run: where its last live parent ended. */
export function endOfReplacement(state: State, replacement: Replacement): number {
  return state.runs.get(replacement.parents[replacement.parents.length - 1] as number, RUN.endOffset);
}

/** Where two offsets that must meet do not. */
export interface Gap {
  readonly what: string;
  readonly expected: number;
  readonly actual: number;
}

/** The first place at which the stream's runs would not follow each other once the stretch is carried out. */
export function gapIn(state: State, stream: StreamRow, stretch: Stretch): Gap | undefined {
  const endOf = (row: number): number => state.runs.get(row, RUN.endOffset);
  let expected = stretch.from === 0 ? undefined : endOf(stream.runs.at(stretch.from - 1));
  for (const item of stretch.items) {
    const isRow = typeof item === 'number';
    const first = isRow ? state.runs.get(item, RUN.firstOffset) : item.run.firstOffset;
    const end = isRow ? endOf(item) : endOfReplacement(state, item);
    if (!isRow && item.run.nextOffset < end) {
      const actual = item.run.nextOffset;
      return { what: `a run ends at ${actual}, its parents at ${end}`, expected: end, actual };
    }
    if (expected === undefined) {
      // At the front, parents may have been trimmed since the lease began, and records below the log start be left out.
      const most = isRow
        ? first
        : Math.max(state.runs.get(item.parents[0] as number, RUN.firstOffset), stream.firstOffset);
      if (first > most || first > end)
        return { what: `the first run starts at ${first}, after ${most}`, expected: most, actual: first };
    } else if (first !== expected) {
      return wrongStart(expected, first);
    }
    expected = end;
  }
  const behind = stretch.from + stretch.count;
  if (expected === undefined || behind === stream.runs.length) return undefined;
  const next = state.runs.get(stream.runs.at(behind), RUN.firstOffset);
  return next === expected ? undefined : wrongStart(expected, next);
}

function wrongStart(expected: number, actual: number): Gap {
  return { what: `a run starts at ${actual}, not at ${expected}`, expected, actual };
}

/** Carries a stretch out. The rows of the replacing runs are made. */
export function replaceStretch(state: State, { stream, replacements }: StreamReplacement, stretch: Stretch): void {
  const kept = stretch.items.filter((item) => typeof item === 'number');
  let passed = 0;
  for (let index = stretch.from; index < stretch.from + stretch.count; index += 1) {
    const row = stream.runs.at(index);
    if (row === kept[passed]) {
      passed += 1;
      continue;
    }
    if (index >= stream.heldRuns) countVisible(state, stream, row, -1);
    countTracking(state, stream, row, -1);
    killRun(state, row);
  }
  const rows = stretch.items.map((item) => (typeof item === 'number' ? item : item.row));
  stream.runs.replace(stretch.from, stretch.count, rows);
  for (const { row } of replacements) {
    countTracking(state, stream, row, 1);
    if (!isBelow(state, row, stream.firstOffset)) countVisible(state, stream, row, 1);
  }
  countHeld(state, stream);
  releaseHeld(state, stream);
}

/** Counts the held runs anew: a job may have merged, dropped or shortened them. */
function countHeld(state: State, stream: StreamRow): void {
  stream.heldRuns = 0;
  stream.heldBytes = 0;
  while (stream.heldRuns < stream.runs.length) {
    const row = stream.runs.at(stream.heldRuns);
    if (!isBelow(state, row, stream.firstOffset)) break;
    stream.heldRuns += 1;
    stream.heldBytes += state.runs.get(row, RUN.byteLength);
  }
}
