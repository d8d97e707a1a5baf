/**
 * Estimates how long a small commit takes. An appending thread uses the estimate to decide whether to close a block
 * early, while it is still appending. Any faster commit lowers the estimate, but only a small one can raise it.
 */
import { BLOCK_BYTES_OFFERED } from '../limits/limits.ts';

/** A commit is small up to this size, which is twice that of a block that an appending thread closes early. */
const SMALL_BYTES: number = 2 * BLOCK_BYTES_OFFERED;
/** One commit raises the estimate by at most this factor, since a flush may have slowed just that commit. */
const GROWTH_MAX = 1.25;

export class CommitTime {
  /**
   * In milliseconds. Too high is better than too low. A thread that closes a block too early splits its pending appends
   * in two, and each half then waits for the commits of both. With commits of 5 ms, that cost an eighth of the rate.
   */
  estimate: number = Infinity;

  /** Records that a commit of `bytes` took `took` milliseconds. */
  note(bytes: number, took: number): void {
    const most = bytes <= SMALL_BYTES ? GROWTH_MAX * this.estimate : this.estimate;
    this.estimate = Math.min(took, most);
  }
}
