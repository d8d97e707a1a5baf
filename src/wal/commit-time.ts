/**
 * Estimates how long a small commit takes. In a burst of appends, a thread may close a block early, so that the WAL
 * worker writes it while the burst goes on. It does so only once the burst has lasted as long as this estimate. A
 * commit of any size that is faster than the estimate lowers it, but only a small commit can raise it.
 */
import { BLOCK_BYTES_OFFERED } from '../limits/limits.ts';

/** A commit is small up to this size, which is twice the size from which a block may be closed early. */
const SMALL_BYTES: number = 2 * BLOCK_BYTES_OFFERED;
/** One commit raises the estimate by at most this factor, since a flush may have slowed just that commit. */
const GROWTH_MAX = 1.25;

export class CommitTime {
  /**
   * In milliseconds. Too high is better than too low. Closing a block too early splits the appends in flight into two
   * groups that take turns, so each waits for the other's commit before its own. With commits of 5 ms, that cost an
   * eighth of the append rate.
   */
  estimate: number = Infinity;

  /** Records that a commit of `bytes` took `took` milliseconds. */
  note(bytes: number, took: number): void {
    const most = bytes <= SMALL_BYTES ? GROWTH_MAX * this.estimate : this.estimate;
    this.estimate = Math.min(took, most);
  }
}
