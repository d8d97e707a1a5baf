/** The peak RSS of a process, on Linux. */
import { readFileSync } from 'node:fs';
import { KIB } from '../../../src/limits/limits.ts';

/** Bytes. Not `maxRSS`, which starts at the size of the parent, and so would hide a program that is smaller. */
export function peakOf(pid: number): number {
  const found = /^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'));
  if (found === null) throw new Error(`process ${pid} ended before its peak RSS was read`);
  return Number(found[1]) * KIB;
}
