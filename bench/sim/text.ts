/** The figures as text for a terminal. */
import { table } from '../../src/products/command/text.ts';
import type { SimResult, VariantResult } from './result.ts';
import { FIGURE_ROWS, JOB_HEADING, jobRows, scalingText } from './table.ts';

/** Variants side by side; more go below. */
const COLUMNS = 5;

export function simulationText(result: SimResult): string {
  const parts = [scalingText(result), ''];
  const [defaults, ...others] = result.variants;
  if (defaults === undefined) return '';
  parts.push(table(JOB_HEADING, jobRows(defaults)));
  for (let index = 0; index === 0 || index < others.length; index += COLUMNS) {
    parts.push(sideBySide([defaults, ...others.slice(index, index + COLUMNS)]));
  }
  return parts.join('\n');
}

function sideBySide(variants: readonly VariantResult[]): string {
  const rows = FIGURE_ROWS.map(({ title, of }) => [title, ...variants.map(({ figures }) => of(figures))]);
  return table(['', ...variants.map(({ name }) => name)], rows);
}
