/** What other processes use, as Linux tells it in /proc; elsewhere nothing is known of them. */
import { readFileSync } from 'node:fs';

/** Ticks a second in /proc: the kernel shows 100 whatever its timer does. */
const TICKS = 100;
const KIB = 1_024;

/** Of one process, from /proc/PID/stat. */
interface Stat {
  /** Of itself and of its children that ended. */
  readonly processorTicks: number;
  readonly startTime: number;
}

/** Processor time of a process; `NaN` where it cannot be read. */
export function processorSeconds(pid: number): number {
  return (statOf(pid)?.processorTicks ?? NaN) / TICKS;
}

/** The most memory that a process had; `NaN` where it cannot be read. */
export function peakBytes(pid: number): number {
  return Number(/^VmHWM:\s+(\d+) kB/m.exec(readIfPresent(`/proc/${pid}/status`) ?? '')?.[1]) * KIB;
}

/** When a process began, in ticks since the system did; `undefined` when there is none. */
export function startTime(pid: number): number | undefined {
  return statOf(pid)?.startTime;
}

function statOf(pid: number): Stat | undefined {
  const text = readIfPresent(`/proc/${pid}/stat`);
  if (text === undefined) return undefined;
  // The name may hold blanks and brackets: fields count from behind it.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const numbers = (from: number, count: number): number[] => fields.slice(from, from + count).map(Number);
  const [startTime = 0] = numbers(19, 1);
  return { processorTicks: numbers(11, 4).reduce((sum, ticks) => sum + ticks, 0), startTime };
}

function readIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return undefined;
  }
}
