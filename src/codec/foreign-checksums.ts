/** For other systems' formats: CRC-32C for Kafka's batches, xxHash for LZ4 and zstd frames, and LZ4's blocks. */
import { CRC_INPUT_BYTES, startCrcKernel } from '../../wasm/kernel.ts';

export { decompressLz4Within } from '../../wasm/lz4.ts';
export { loadXxhash, type Xxhash, type XxhashStream } from '../../wasm/xxhash.ts';

export type Checksum = (bytes: Uint8Array) => number;

export function crcByKernel(): Checksum {
  const kernel = startCrcKernel();
  const input = new Uint8Array(kernel.memory.buffer, kernel.start(), CRC_INPUT_BYTES);
  return (bytes) => {
    let crc = -1;
    for (let at = 0; at < bytes.length; at += CRC_INPUT_BYTES) {
      const piece = bytes.length <= CRC_INPUT_BYTES ? bytes : bytes.subarray(at, at + CRC_INPUT_BYTES);
      input.set(piece);
      crc = kernel.update(crc, piece.length);
    }
    return ~crc >>> 0;
  };
}

/** For where the kernel cannot run. */
export function crcByTable(): Checksum {
  const table = Int32Array.from({ length: 256 }, (_, byte) => {
    let crc = byte;
    for (let bit = 0; bit < 8; bit += 1) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
    return crc;
  });
  return (bytes) => {
    let crc = -1;
    for (let at = 0; at < bytes.length; at += 1) {
      crc = (crc >>> 8) ^ (table[(crc ^ (bytes[at] as number)) & 0xff] as number);
    }
    return ~crc >>> 0;
  };
}
