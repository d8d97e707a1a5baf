/** How much goes into one output. */
import { MIB } from '../limits/limits.ts';
import type { CompactionSettings } from './settings.ts';

/** Outputs for so many bytes: of equal size and as near to the target as a whole number of them allows. */
export function outputsFor(bytes: number, { targetBytes }: Pick<CompactionSettings, 'targetBytes'>): number {
  return Math.max(1, Math.round(bytes / targetBytes));
}

/** Runs of this size are not worth copying for their metadata: they use a quarter of what the bound allows them. */
export function largeRunBytes({ targetBytes }: Pick<CompactionSettings, 'targetBytes'>): number {
  return Math.min(4 * MIB, targetBytes / 8);
}
