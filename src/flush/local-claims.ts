/** What a slot generation whose offsets the coordinator assigns claims of publishers. */
import { mapped, type Sliced } from '../base/slices.ts';
import type { CommitRun, PublisherClaim } from '../coordinator/coordinator.ts';
import type { FlushedRun } from './flush-job.ts';

/** By stream id, in the order of the stream's runs; offsets are those of the slot generation's frames. */
export type LocalClaims = ReadonlyMap<number, readonly PublisherClaim[]>;

/** Gives each run the claims of its records. Their offsets then count from the start of the run, like its own. */
export function withClaims(runs: readonly FlushedRun[], claims: LocalClaims): Sliced<CommitRun[]> {
  let taken = 0;
  return mapped(runs, claims.size === 0 ? 0.1 : 2, (run, index) => {
    const ofStream = claims.get(run.streamId);
    if (ofStream === undefined) return run;
    if (runs[index - 1]?.streamId !== run.streamId) taken = 0;
    const publishers: PublisherClaim[] = [];
    for (let claim = ofStream[taken]; claim !== undefined; claim = ofStream[taken]) {
      const offset = claim.offset - run.localOffset;
      if (offset >= run.nextOffset) break;
      const { reference, previousId, firstId, publishingId } = claim;
      publishers.push({ reference, previousId, firstId, publishingId, offset });
      taken += 1;
    }
    return publishers.length === 0 ? run : { ...run, publishers };
  });
}
