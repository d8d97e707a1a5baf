/** How long a timed run and its warm-up last. */
import type { PeerWriter } from './peer.ts';

export interface RunLength {
  /** The run ends with whichever comes first. */
  readonly records: number;
  readonly seconds: number;
  /** It ends earlier once it has reached both of these. */
  readonly enough?: { readonly records: number; readonly seconds: number };
}

export function isOver(length: RunLength, records: number, seconds: number): boolean {
  const { enough } = length;
  if (records >= length.records || seconds >= length.seconds) return true;
  return enough !== undefined && records >= enough.records && seconds >= enough.seconds;
}

/** Repeats `run` until the WAL has stopped growing, which a store pays for only once in its life. */
export async function warmUp(log: Pick<PeerWriter<unknown>, 'walBytes'>, run: () => Promise<unknown>): Promise<void> {
  let before: number | undefined;
  do {
    before = log.walBytes?.();
    await run();
  } while (log.walBytes?.() !== before);
}
