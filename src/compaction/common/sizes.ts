/** How much goes into one output. */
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

/** Outputs for so many bytes: of equal size and as near to the target as a whole number of them allows. */
export function outputsFor(bytes: number, { targetBytes }: Pick<CompactionSettings, 'targetBytes'>): number {
  return Math.max(1, Math.round(bytes / targetBytes));
}

/** Runs of this size are not worth copying for their metadata: they use a quarter of what the bound allows them. */
export function largeRunBytes({ targetBytes }: Pick<CompactionSettings, 'targetBytes'>): number {
  return Math.min(4 * MIB, targetBytes / 8);
}

/** The size of an object that holds these runs and nothing else. */
export function cleanBytesOf(runBytes: number, runs: number, chunks: number): number {
  const footer = FOOTER_HEADER_BYTES + runs * RUN_BYTES + chunks * INDEX_ENTRY_BYTES + TAIL_BYTES;
  return alignUp(SEGMENT_HEADER_BYTES + runBytes + footer, PAGE_BYTES);
}
