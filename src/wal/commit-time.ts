/** How long a small commit takes, as far as commits of all sizes tell. */
import { BLOCK_BYTES_OFFERED } from '../limits/limits.ts';

/** Commits of so many bytes are small: what a producer offers in the middle of a tick, and a little more. */
const SMALL_BYTES: number = 2 * BLOCK_BYTES_OFFERED;
/** What a single commit may add: one that met a flush says little of the next. */
const GROWTH_MAX = 1.25;

export class CommitTime {
  /**
   * In milliseconds; rather too much than too little. Who offers a block too early splits what is in flight in two,
   * and each half then waits for the commits of both: with 5 ms a commit that was an eighth of the appends.
   */
  estimate: number = Infinity;

  /** A commit of so many bytes took so many milliseconds. */
  note(bytes: number, took: number): void {
    const most = bytes <= SMALL_BYTES ? GROWTH_MAX * this.estimate : this.estimate;
    this.estimate = Math.min(took, most);
  }
}
