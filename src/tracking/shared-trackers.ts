/** Consumers and publishers of the open streams of a store without a WAL, and what the open filling claims of them. */
import type { Clock } from '../base/clock.ts';
import type { Timers } from '../base/timers.ts';
import type { Coordinator } from '../coordinator/coordinator.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import type { LocalClaims } from '../flush/scheduler.ts';
import { SharedReferences } from './shared-references.ts';
import { type TimeSource, type TrackedStream, Trackers } from './trackers.ts';

type Claims = Map<number, Map<string, { previousId: number | undefined; publishingId: number; offset: number }>>;

export class SharedTrackers extends Trackers<SharedReferences> {
  readonly #coordinator: Coordinator;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #maxInterval: number;
  /** Of the filling that is open, by stream and reference. */
  #claims: Claims = new Map();

  constructor(coordinator: Coordinator, { clock, timers }: TimeSource, maxInterval: number) {
    super();
    this.#coordinator = coordinator;
    this.#clock = clock;
    this.#timers = timers;
    this.#maxInterval = maxInterval;
  }

  /** The coordinator is asked when a reference is. */
  async load(): Promise<undefined> {
    return undefined;
  }

  judge(): never {
    throw new MillraceError('ERR_MILLRACE_UNSUPPORTED', 'batches and conditional appends need a WAL');
  }

  protected make(stream: TrackedStream): SharedReferences {
    const { streamId } = stream;
    return new SharedReferences(streamId, {
      coordinator: this.#coordinator,
      clock: this.#clock,
      maxInterval: this.#maxInterval,
      later: (milliseconds, callback) => this.#timers.after(milliseconds, callback),
      claim: (reference, previousId, publishingId, offset) => {
        this.#claim(streamId, reference, previousId, publishingId, offset);
      },
      changed: () => void this.changed(stream),
    });
  }

  /** The claims of the filling that ends, in the order of its streams and publishers. */
  takeClaims(): LocalClaims {
    const claims = this.#claims;
    this.#claims = new Map();
    return new Map(
      [...claims].map(([streamId, publishers]) => {
        return [streamId, [...publishers].map(([reference, claim]) => ({ reference, ...claim }))];
      }),
    );
  }

  async trimmed(streamId: number, firstOffset: number): Promise<void> {
    this.find(streamId)?.trimmed(firstOffset);
  }

  /** Of several records in one filling, the first says what came before and the last what is claimed. */
  #claim(
    streamId: number,
    reference: string,
    previousId: number | undefined,
    publishingId: number,
    offset: number,
  ): void {
    let publishers = this.#claims.get(streamId);
    if (publishers === undefined) {
      publishers = new Map();
      this.#claims.set(streamId, publishers);
    }
    const known = publishers.get(reference);
    if (known === undefined) publishers.set(reference, { previousId, publishingId, offset });
    else Object.assign(known, { publishingId, offset });
  }
}
