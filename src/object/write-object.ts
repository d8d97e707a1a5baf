/** Writes an object that is in memory, and leaves nothing of it after a failure. */
import type { ObjectStore } from './object-store.ts';

export async function writeObject(target: ObjectStore, key: string, parts: readonly Uint8Array[]): Promise<void> {
  const writer = await target.create(key);
  try {
    for (const part of parts) await writer.write(part);
    await writer.commit();
  } catch (error) {
    await writer.abort();
    throw error;
  }
}
