/** The places beyond the stored offset that need no further attempt. */
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { flat } from '../../base/write-text.ts';

/** `to` is exclusive. A list of them ascends, and no two touch. */
export type Span = readonly [from: number, to: number];

/** As the distances between their bounds, deflated. */
export function encodeSpans(spans: readonly Span[]): string {
  if (spans.length === 0) return '';
  const distances = spans.map(([from, to], index) => `${from - (spans[index - 1]?.[1] ?? 0)},${to - from}`);
  return deflateRawSync(distances.join(), { level: 1 }).toString('base64');
}

export function decodeSpans(text: string): Span[] {
  if (text === '') return [];
  const distances = String(inflateRawSync(Buffer.from(flat(text), 'base64'))).split(',');
  let at = 0;
  const bound = (index: number): number => (at += Number(distances[index]));
  return Array.from({ length: distances.length / 2 }, (_, index) => [bound(2 * index), bound(2 * index + 1)]);
}

/** Their parts in [from, to). */
export function within(spans: readonly Span[], from: number, to: number): Span[] {
  const clipped = spans.map(([start, end]): Span => [Math.max(start, from), Math.min(end, to)]);
  return clipped.filter(([start, end]) => start < end);
}

/** What they leave of [from, to). */
export function outside(spans: readonly Span[], from: number, to: number): Span[] {
  const gaps = [...spans, [to]].map(([start], index): Span => [spans[index - 1]?.[1] ?? from, start]);
  return within(gaps, from, to);
}

/** Adds [from, to) at the end of the list. */
export function extend(spans: Span[], from: number, to: number): void {
  if (from < to) spans.push([spans.at(-1)?.[1] === from ? (spans.pop() as Span)[0] : from, to]);
}
