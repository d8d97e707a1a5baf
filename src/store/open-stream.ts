/**
 * A stream while it is open. It and its handle refer to each other, and whatever can still change the stream refers to
 * one of them: readers, publishers, queued appends, a producer that holds it, tracking that is in no segment yet.
 */
import type { Membership } from '../append/feed-tap.ts';
import type { RefusedIds } from '../publishers/refused-ids.ts';
import type { StoredRange } from '../read/stream-info.ts';
import type { StreamDescription } from '../record/stream-config.ts';
import type { StreamContext } from '../stream/context.ts';
import { Stream } from '../stream/stream.ts';
import type { StreamState } from '../stream/tail.ts';

/** Refused publishing ids, by stream id and reference. They are stored nowhere else, so they outlast a release. */
export type Refusals = Map<number, Map<string, RefusedIds>>;

export class OpenStream implements StreamState {
  readonly streamId: number;
  readonly name: string;
  firstOffset: number;
  nextOffset: number;
  epoch: number;
  userBytes = 0;
  trackingBytes = 0;
  joinsText = false;
  hasSmallFrames = false;
  committedEnd = 0;
  maxAge: number | undefined;
  tracker: StreamState['tracker'];
  membership: Membership | undefined;
  handle: Stream;
  readonly #refusals: Refusals;

  constructor(description: StreamDescription, range: StoredRange, context: StreamContext, refusals: Refusals) {
    this.streamId = description.streamId;
    this.name = description.name;
    this.firstOffset = range.firstOffset;
    this.nextOffset = range.nextOffset;
    this.epoch = range.epoch;
    this.#refusals = refusals;
    this.handle = new Stream(description, this, context);
  }

  get refusals(): Map<string, RefusedIds> | undefined {
    return this.#refusals.get(this.streamId);
  }

  set refusals(refusals: Map<string, RefusedIds> | undefined) {
    if (refusals === undefined) this.#refusals.delete(this.streamId);
    else this.#refusals.set(this.streamId, refusals);
  }
}
