/** What the broker keeps for one connection that fetches. It has an id if the client asks for one (KIP-227). */
import { onAbort } from '../../../base/abort-listeners.ts';
import { assert } from '../../../base/assert.ts';
import type { BrokerContext } from '../api.ts';
import type { CodeName } from '../errors.ts';
import { Interests, type Listed } from './interests.ts';
import { KeptCursors } from './kept-cursors.ts';
import type { FetchMemory } from './memory.ts';
import type { FetchRequest } from './messages.ts';
import type { WatchedPartitions } from './watched-partitions.ts';

/** Milliseconds without a fetch after which a session ends. Kafka may evict one after the same time. */
export const SESSION_LIFETIME = 120_000;
const NO_SESSION = 0;
/** The epochs of full requests. The first asks for a session. */
const INITIAL_EPOCH = 0;
const FINAL_EPOCH = -1;
const INT32_MAX: number = 2 ** 31 - 1;

export class Session {
  readonly interests: Interests;
  readonly cursors: KeptCursors;
  id: number = NO_SESSION;
  /** The key of the first partition that the last response had no room for. The next one starts there. */
  unserved: string | undefined;
  readonly #context: BrokerContext;
  readonly #memory: FetchMemory;
  readonly #ending: AbortSignal;
  #nextEpoch = 0;
  /** Its share of `FetchMemory.interestRoom`. */
  #charged = 0;
  #isFetching = false;
  #usedAt = 0;
  #cancelExpiry: (() => void) | undefined;

  constructor(context: BrokerContext, memory: FetchMemory, partitions: WatchedPartitions, ending: AbortSignal) {
    this.interests = new Interests(partitions);
    this.cursors = new KeptCursors(context, ending);
    this.#context = context;
    this.#memory = memory;
    this.#ending = ending;
    onAbort(ending, () => {
      if (!this.#isFetching) this.#clear();
    });
  }

  /** After any of these errors, a client starts again with a full request. */
  refusalOf(request: FetchRequest, byId: boolean): CodeName | undefined {
    if (isFull(request)) return undefined;
    if (this.id === NO_SESSION || request.sessionId !== this.id) return 'FETCH_SESSION_ID_NOT_FOUND';
    if (request.sessionEpoch !== this.#nextEpoch) return 'INVALID_FETCH_SESSION_EPOCH';
    return byId === this.interests.byId ? undefined : 'FETCH_SESSION_TOPIC_ID_ERROR';
  }

  /** Returns the partitions of a full request, which its response must all list. */
  begin(request: FetchRequest, byId: boolean): Listed | undefined {
    assert(!this.#isFetching, 'the fetches of a connection run one at a time');
    this.#isFetching = true;
    this.#nextEpoch = (request.sessionEpoch % INT32_MAX) + 1;
    if (isFull(request)) {
      this.id = request.sessionEpoch === INITIAL_EPOCH ? 1 + this.#context.random.below(INT32_MAX) : NO_SESSION;
      return this.interests.replace(request, byId);
    }
    this.interests.update(request);
    return undefined;
  }

  /** Keeps the partitions for the next fetch, if it has all that the client named, and there is room for them. */
  end(hasAll: boolean): void {
    const { size, hasLongName } = this.interests;
    this.#isFetching = false;
    this.#usedAt = this.#context.clock.monotonic();
    this.#charge(size);
    if (!hasAll || size === 0 || hasLongName || this.#memory.interestRoom < 0 || this.#ending.aborted) this.#clear();
    else if (this.#cancelExpiry === undefined) this.#expire();
  }

  #expire(): void {
    const { clock, timers } = this.#context;
    this.#cancelExpiry = undefined;
    if (this.#isFetching) return;
    const left = Math.ceil(this.#usedAt + SESSION_LIFETIME - clock.monotonic());
    if (left > 0) this.#cancelExpiry = timers.after(left, () => this.#expire());
    else this.#clear();
  }

  #clear(): void {
    this.id = NO_SESSION;
    this.interests.clear();
    this.#charge(0);
    this.#cancelExpiry?.();
    this.#cancelExpiry = undefined;
  }

  #charge(count: number): void {
    this.#memory.interestRoom -= count - this.#charged;
    this.#charged = count;
  }
}

function isFull({ sessionEpoch }: FetchRequest): boolean {
  return sessionEpoch === INITIAL_EPOCH || sessionEpoch === FINAL_EPOCH;
}
