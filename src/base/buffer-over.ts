/** Views of memory as buffers, for records: one each for key and value. */

type BufferOver = (memory: ArrayBufferLike, at: number, length: number) => Buffer<ArrayBuffer>;

/**
 * The buffer over `length` bytes of `memory` from `at`. `subarray` of a buffer and `Buffer.from` give the same, and
 * take two to three times as long: reading 100-byte records took 1.4 times as long with them.
 */
export const bufferOver: BufferOver = (memory, at, length) => new View(memory, at, length);

/** The class that Node makes buffers of is no global: it is what their own methods look up to make more of them. */
const View = Reflect.get(Buffer, Symbol.species) as new (...of: Parameters<BufferOver>) => ReturnType<BufferOver>;
