/** CRC-32C (Castagnoli), the checksum of a record batch. */
import { type Checksum, crcByKernel, crcByTable } from '../../../codec/foreign-checksums.ts';

let checksum: Checksum | undefined;

/** Unsigned. */
export function crc32c(bytes: Uint8Array): number {
  try {
    checksum ??= crcByKernel();
  } catch {
    checksum = crcByTable();
  }
  return checksum(bytes);
}
