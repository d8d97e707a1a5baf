/** Horizontal bars, also of parts, on one scale from 0. They are HTML, so that text wraps where it is narrow. */
import { escape } from '../../src/products/report/html.ts';
import { legend } from '../../src/products/report/legend.ts';

export interface Bar {
  readonly label: string;
  readonly parts: readonly BarPart[];
  /** What is written behind the bar. */
  readonly text: string;
}

export interface BarPart {
  readonly value: number;
  /** Class of the part: what it stands for. */
  readonly kind: string;
}

export interface BarChartOptions {
  /** What the parts stand for, by number. */
  readonly partNames?: readonly string[];
}

/** A bar so many times as long as the next would hide all others: it is cut. */
const CUT_FROM = 4;
/** What a cut bar is longer than the next one. */
const CUT_LENGTH = 1.2;
const FULL = 100;

/** What a page with bars needs. */
export const BAR_STYLE = `
.bars { margin: 0.5rem 0 1rem; font-size: 0.8125rem; display: grid; row-gap: 0.3rem; }
.bars .row { display: grid; grid-template-columns: 13rem 1fr 13rem; gap: 0.2rem 0.75rem; align-items: center; }
.bars .name { text-align: right; line-height: 1.2; }
.bars .value { font-variant-numeric: tabular-nums; }
.bars .track { display: flex; height: 1rem; }
.bars .bar { display: block; height: 100%; }
.bars .bar:first-child { border-radius: 2px 0 0 2px; }
.bars .cut { mask-image: linear-gradient(90deg, #000 80%, transparent); }
@media (max-width: 40rem) {
  .bars .row { grid-template-columns: 1fr auto; } .bars .track { grid-row: 2; grid-column: 1 / 3; }
  .bars .name { text-align: left; }
}
`;

/** `title` says to those who cannot see it what the chart shows. */
export function barChart(title: string, bars: readonly Bar[], { partNames = [] }: BarChartOptions = {}): string {
  const end = endOf(bars);
  const rows = bars.map((bar) => row(bar, end));
  return [legend(partNames), `<div class="bars" role="group" aria-label="${escape(title)}">`, ...rows, '</div>'].join(
    '\n',
  );
}

/** The value at the end of the scale; 0 where all are. */
function endOf(bars: readonly Bar[]): number {
  const lengths = bars.map(({ parts }) => sum(parts));
  const [longest = 0, next = longest] = lengths.sort((left, right) => right - left);
  return next > 0 && longest > next * CUT_FROM ? next * CUT_LENGTH : longest;
}

function row({ label, parts, text }: Bar, end: number): string {
  const share = (value: number): number => (end === 0 ? 0 : Math.min(FULL, (value / end) * FULL));
  const percent = (value: number): string => `${share(value).toFixed(2)}%`;
  const cut = sum(parts) > end ? ' cut' : '';
  const rects = parts.map(({ value, kind }) => `<i class="bar ${kind}${cut}" style="width:${percent(value)}"></i>`);
  return (
    `<div class="row"><span class="name">${escape(label)}</span>` +
    `<span class="track">${rects.join('')}</span>` +
    `<span class="value">${escape(text)}</span></div>`
  );
}

function sum(parts: readonly BarPart[]): number {
  return parts.reduce((total, { value }) => total + value, 0);
}
