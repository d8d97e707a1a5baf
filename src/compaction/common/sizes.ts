/** Rules for the sizes of outputs and runs. */
import { alignUp, PAGE_BYTES } from '../../base/bytes.ts';
import {
  FOOTER_HEADER_BYTES,
  INDEX_ENTRY_BYTES,
  RUN_BYTES,
  SEGMENT_HEADER_BYTES,
  TAIL_BYTES,
} from '../../segment/format.ts';
import { MIB } from '../../limits/limits.ts';
import type { CompactionSettings } from './settings.ts';

/** Returns the number of equal outputs for `bytes` that brings their size close to `targetBytes`. */
export function outputsFor(bytes: number, { targetBytes }: Pick<CompactionSettings, 'targetBytes'>): number {
  return Math.max(1, Math.round(bytes / targetBytes));
}

/**
 * Returns the size from which a run is not worth copying just to lower the number of runs. The bound allows one run for
 * each MiB, so runs of 4 MiB use only a quarter of their allowance.
 */
export function largeRunBytes({ targetBytes }: Pick<CompactionSettings, 'targetBytes'>): number {
  return Math.min(4 * MIB, targetBytes / 8);
}

/** Returns the size of an object that holds these runs and no dead data. */
export function cleanBytesOf(runBytes: number, runs: number, chunks: number): number {
  const footer = FOOTER_HEADER_BYTES + runs * RUN_BYTES + chunks * INDEX_ENTRY_BYTES + TAIL_BYTES;
  return alignUp(SEGMENT_HEADER_BYTES + runBytes + footer, PAGE_BYTES);
}
