/** Ages one store in a process of its own, and reads it in another. */
import { runChild } from '../processes.ts';
import type { ReaderFigures, Result, Scenario, WriterFigures } from './scenario.ts';

const CHILD = { timeout: 6 * 3_600_000, sourceMaps: false };

export async function measure(scenario: Scenario): Promise<Result> {
  const written = await runChild<WriterFigures>('ageing/child.js', { ...scenario, role: 'writer' }, CHILD);
  const read = await runChild<ReaderFigures>('ageing/child.js', { ...scenario, role: 'reader' }, CHILD);
  return { engine: scenario.engine, readings: scenario.readings, ...written, ...read };
}
