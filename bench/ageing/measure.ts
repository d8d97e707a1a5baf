/** Ages one store in a process of its own, and reads it in another. */
import { runChild } from '../processes.ts';
import type { ReaderFigures, Result, Scenario, WriterFigures } from './scenario.ts';

const CHILD = { timeout: 6 * 3_600_000, sourceMaps: false };

export async function measure(scenario: Scenario): Promise<Result> {
  const written = (await runChild('ageing/child.js', { ...scenario, role: 'writer' }, CHILD)) as WriterFigures;
  const read = (await runChild('ageing/child.js', { ...scenario, role: 'reader' }, CHILD)) as ReaderFigures;
  return { engine: scenario.engine, readings: scenario.readings, ...written, ...read };
}
