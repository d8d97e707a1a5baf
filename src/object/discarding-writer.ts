import type { ObjectWriter } from './object-store.ts';

/** Counts the bytes of an object, and stores nothing. */
export function discardingWriter(): ObjectWriter {
  let size = 0;
  return {
    write: async (bytes) => void (size += bytes.length),
    commit: async () => size,
    abort: async () => undefined,
  };
}
