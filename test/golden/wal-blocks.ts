/** The versions of the blocks in WAL files, by their headers alone. */
import { closeSync, existsSync, openSync, readdirSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { PAGE_BYTES, viewOf } from '../../src/base/bytes.ts';
import { xxh64 } from '../../src/codec/checksum.ts';
import {
  BLOCK_MAGIC,
  BLOCK_VERSION_MAX,
  blockSeed,
  isCompressedVersion,
  readBlockHeader,
  sealBlock,
} from '../../src/ring/block-format.ts';

/** Of each file, so that large slots cost no more than small ones. */
const PAGES_MAX = 64;

export function isCompressedBlock(page: Uint8Array): boolean {
  return isCompressedVersion(page[12] ?? 0) && viewOf(page).getUint32(8, true) === BLOCK_MAGIC;
}

/** Gives the first block of a slot file a newer version, with a checksum that holds. */
export function ageWalBlock(bytes: Uint8Array): void {
  const view = viewOf(bytes);
  view.setUint16(PAGE_BYTES + 12, BLOCK_VERSION_MAX + 1, true);
  const { slotSequence, writeStart } = readBlockHeader(view, PAGE_BYTES);
  const seed = blockSeed(slotSequence, PAGE_BYTES);
  sealBlock(view, PAGE_BYTES, writeStart, (from, to) => xxh64(bytes.subarray(from, to), seed));
}

/** In the first pages of the slot files of the store in `dir`, flushed or not. */
export function compressedBlocksIn(dir: string): number {
  const wal = join(dir, 'wal');
  const page = new Uint8Array(PAGE_BYTES);
  let count = 0;
  for (const name of existsSync(wal) ? readdirSync(wal) : []) {
    const file = openSync(join(wal, name), 'r');
    for (let index = 0; index < PAGES_MAX && readSync(file, page) === PAGE_BYTES; index += 1) {
      if (isCompressedBlock(page)) count += 1;
    }
    closeSync(file);
  }
  return count;
}
