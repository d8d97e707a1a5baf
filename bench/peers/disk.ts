import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';

/** What `st_blocks` counts in. */
const BLOCK_BYTES = 512;

/** Space taken on the disk: holes in files do not count, and neither does what is deleted. */
export function diskBytes(dir: string): number {
  let blocks = 0;
  for (const entry of readdirSync(dir, { withFileTypes: true, recursive: true })) {
    if (entry.isFile()) blocks += statSync(join(entry.parentPath, entry.name), { throwIfNoEntry: false })?.blocks ?? 0;
  }
  return blocks * BLOCK_BYTES;
}
