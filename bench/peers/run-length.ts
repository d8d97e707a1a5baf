/** How long a timed run lasts. */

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
