/**
 * Copies blocks of a remote object into the spill, where a reader wants only scattered parts of them for now. It would
 * otherwise take a request for each part, or fetch the same gaps for each window.
 */
import { sideBySide } from '../base/side-by-side.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import type { ChunkSpan, SegmentAccess } from './segment-access.ts';
import { BLOCK_BYTES, type Spill } from './spill.ts';

const REQUEST_BLOCKS = 4;
const REQUESTS_AT_ONCE = 4;
/** Blocks of which this share is wanted at once are not worth a copy. */
const DENSE_SHARE = 0.75;

export interface SpillingSource {
  readonly segments: SegmentAccess;
  readonly spill: Spill;
  objectSize(key: string): Promise<number | undefined>;
}

/** `spans` lie in the object of `run`, in ascending order. */
export async function spillBlocks(
  source: SpillingSource,
  run: FoundRun,
  spans: readonly ChunkSpan[],
  check: () => void,
): Promise<void> {
  const { segments, spill } = source;
  const { objectKey } = run;
  const missing = new Set<number>();
  let wantedBytes = 0;
  let end = 0;
  for (const { position, length } of spans) {
    for (let block = Math.floor(position / BLOCK_BYTES); block * BLOCK_BYTES < position + length; block += 1) {
      if (spill.hasBlock(objectKey, block)) continue;
      missing.add(block);
      end = Math.min(position + length, (block + 1) * BLOCK_BYTES);
      wantedBytes += end - Math.max(position, block * BLOCK_BYTES);
    }
  }
  // A small object stays in the block cache, and is not worth a request for its size.
  if (end <= BLOCK_BYTES) return;
  if (wantedBytes >= DENSE_SHARE * ((missing.size - 1) * BLOCK_BYTES + ((end - 1) % BLOCK_BYTES))) return;
  const size = await source.objectSize(objectKey);
  // The read itself reports an object that is missing or too short.
  if (size === undefined || size < end) return;
  const requests: number[][] = [];
  for (const block of missing) {
    const last = requests.at(-1);
    if (last?.at(-1) === block - 1 && last.length < REQUEST_BLOCKS) last.push(block);
    else requests.push([block]);
  }
  const copy = async (blocks: readonly number[]): Promise<void> => {
    check();
    const position = (blocks[0] as number) * BLOCK_BYTES;
    const length = Math.min(blocks.length * BLOCK_BYTES, size - position);
    if (!spill.admits(length)) return;
    await segments.withBytes(run, position, length, async (bytes) => {
      for (const [at, block] of blocks.entries()) {
        spill.keepBlock(objectKey, block, bytes.subarray(at * BLOCK_BYTES, (at + 1) * BLOCK_BYTES));
      }
      await spill.written;
    });
  };
  await sideBySide(requests, copy, REQUESTS_AT_ONCE);
}

export function isSpilled(spill: Spill, objectKey: string, { position, length }: ChunkSpan): boolean {
  for (let block = Math.floor(position / BLOCK_BYTES); block * BLOCK_BYTES < position + length; block += 1) {
    if (!spill.hasBlock(objectKey, block)) return false;
  }
  return true;
}
