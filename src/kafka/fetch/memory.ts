/** Divides `maxBufferedFetchBytes` in halves: encoded responses, and cursors. Nobody ever waits for memory. */
import { KIB } from '../../limits/limits.ts';

/** What a response may take even beyond the bound, so that clients who do not read theirs stop nobody else. */
export const RESPONSE_BYTES_MIN: number = 32 * KIB;
/** Of the cursors' half. The rest is left to the fetches that are running. */
const KEPT_SHARE = 0.75;

export class FetchMemory {
  /** Of responses that are being gathered, or wait for the socket. */
  responseBytes: number = 0;
  cursorBytes: number = 0;
  readonly #half: number;

  constructor(maxBytes: number) {
    this.#half = Math.floor(maxBytes / 2);
  }

  /** For a response that has `bytes` already. */
  responseRoom(bytes: number): number {
    return Math.max(this.#half - this.responseBytes, RESPONSE_BYTES_MIN - bytes);
  }

  get cursorRoom(): number {
    return this.#half - this.cursorBytes;
  }

  /** Keeping the first cursors beats keeping the latest: consumers go round their partitions, so none would be hit. */
  get mayKeepCursor(): boolean {
    return this.cursorBytes <= this.#half * KEPT_SHARE;
  }
}
