/** Release 0.1.0 refuses WAL files that grow on demand, so a store that it may have written gets none. */
import { warn } from '../../errors/warnings.ts';
import type { RingGeometry } from '../../ring/geometry.ts';
import { FIRST_FILE_BYTES } from '../../wal/slot-files.ts';
import type { StoreEnvironment } from '../config/environment.ts';

export interface FirstFormat {
  readonly environment: StoreEnvironment;
  /** Release 0.1.0 may have written the store. */
  readonly keepsFirstFormat: boolean;
}

/** Whether new files get their full size. Like growing ones, they may take only half of the free room. */
export function makesFixedFiles(
  { environment, keepsFirstFormat }: FirstFormat,
  directory: string,
  { slots, slotBytes }: RingGeometry,
): boolean {
  if (!keepsFirstFormat) return false;
  const freeBytes = environment.freeBytes?.(directory) ?? Infinity;
  if (slotBytes <= FIRST_FILE_BYTES || slots * slotBytes <= freeBytes / 2) return true;
  warn(
    'MILLRACE_NEWER_FORMAT',
    `${directory} has too little room for WAL files of full size, so the new ones grow on demand, which release ` +
      '0.1.0 refuses: before you go back to it, free disk space and open the store once with `wal.preallocate`',
  );
  return false;
}
