/** Applies `retention.deleteWhenEmpty`, in steps. */
import { Slicer } from '../../base/slices.ts';
import type { Coordinator } from '../../coordinator/coordinator.ts';
import { pagesOfStreams } from '../../coordinator/select-streams.ts';
import type { StreamDescription } from '../../record/stream-config.ts';
import type { Trimming } from './trimming.ts';

/** Streams whose deletions share a sync or a transaction. */
const STEP_STREAMS = 512;

export interface EmptiedParts {
  readonly coordinator: Coordinator;
  readonly trimming: Trimming;
  /** Deletes those that nothing was appended to meanwhile. */
  readonly deleteEmptied: (streams: readonly StreamDescription[]) => Promise<void>;
}

export async function deleteEmptiedStreams(parts: EmptiedParts, signal?: AbortSignal): Promise<void> {
  const { coordinator, trimming, deleteEmptied } = parts;
  const slicer = new Slicer();
  for await (const page of pagesOfStreams(coordinator, await coordinator.emptiedStreams())) {
    for (let from = 0; from < page.length; from += STEP_STREAMS) {
      if (signal?.aborted === true || !trimming.clockTrust.check()) return;
      await deleteEmptied(page.slice(from, from + STEP_STREAMS));
      await slicer.spend(10 * STEP_STREAMS);
    }
  }
}
