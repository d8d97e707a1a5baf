/**
 * Warns of a keyed stream that has a `minLag` and a record with a timestamp in the future. Key compaction stops before
 * the first run with a record that is not ripe, so that record *holds up* the compaction of all later ones.
 */
import { inSlices, type Sliced } from '../base/slices.ts';
import type { StreamCoordinator } from '../coordinator/coordinator.ts';
import { pagesOfStreams } from '../coordinator/select-streams.ts';
import { warn } from '../errors/warnings.ts';
import { isCompacted } from '../record/generation.ts';
import type { StreamParts } from './view/stream-parts.ts';
import type { CompactionView } from './view/view.ts';

/** A timestamp that lies at most this far in the future causes no warning, because the delay is no longer than that. */
const LEAD_MAX = 3_600_000;
const PART_WORK = 0.5;

/** By stream id, how far the stream's latest timestamp in an object lay in the future when that object was searched. */
type Leads = Map<number, number>;

export class HoldUps {
  readonly #coordinator: StreamCoordinator;
  /**
   * The leads that were found in each object, so that it is searched only once. They are stored under the object's
   * `keyedParts`, which is the same instance in every view until the object's runs are read again.
   */
  readonly #known = new WeakMap<StreamParts, Leads>();
  #warned = new Set<number>();

  constructor(coordinator: StreamCoordinator) {
    this.#coordinator = coordinator;
  }

  /** Warns once about each stream that is held up. It warns again only if the stream was not held up in between. */
  async look(view: CompactionView): Promise<void> {
    const leads = await inSlices(this.#find(view));
    const added = [...leads.keys()].filter((streamId) => !this.#warned.has(streamId));
    for await (const page of pagesOfStreams(this.#coordinator, added)) {
      for (const { streamId, name } of page) {
        warn(
          'MILLRACE_COMPACTION_HELD_UP',
          `stream ${name} has a record whose timestamp is ${Math.round((leads.get(streamId) ?? 0) / LEAD_MAX)} h ` +
            'in the future, so keyCompaction.minLag keeps all later records from being compacted: ' +
            'clear minLag, compact the stream with force, and set minLag again',
        );
      }
    }
    this.#warned = new Set(leads.keys());
  }

  *#find({ objects, now }: CompactionView): Sliced<Leads> {
    const all: Leads = new Map();
    for (const object of objects) {
      if (object.lastTimestamp <= now + LEAD_MAX || isCompacted(object)) continue;
      const { keyedParts } = object;
      const known = this.#known.get(keyedParts);
      const leads = known ?? new Map<number, number>();
      for (let index = 0; known === undefined && index < keyedParts.length; index += 1) {
        const { streamId, times } = keyedParts.at(index);
        const lead = times?.minLag === undefined ? 0 : times.allRipeAt - times.minLag - now;
        if (lead > LEAD_MAX) leads.set(streamId, lead);
        yield PART_WORK;
      }
      this.#known.set(keyedParts, leads);
      for (const [streamId, lead] of leads) all.set(streamId, lead);
    }
    return all;
  }
}
