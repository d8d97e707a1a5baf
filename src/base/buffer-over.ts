/** Views of memory as buffers, for records: one each for key and value. */

type BufferOver = (memory: ArrayBufferLike, at: number, length: number) => Buffer;

/**
 * The buffer over `length` bytes of `memory` from `at`. `subarray` of a buffer and `Buffer.from` give the same, and
 * take two to three times as long: reading 100-byte records took 1.4 times as long with them.
 */
export const bufferOver: BufferOver =
  viaBufferClass() ?? ((memory, at, length) => Buffer.from(memory as ArrayBuffer, at, length));

/** The class that Node makes buffers of is no global: it is what their own methods look up to make more of them. */
function viaBufferClass(): BufferOver | undefined {
  const { [Symbol.species]: View } = Buffer as unknown as Record<symbol, new (...of: Parameters<BufferOver>) => Buffer>;
  if (View === undefined || View.prototype !== Buffer.prototype) return undefined;
  return (memory, at, length) => new View(memory, at, length);
}
