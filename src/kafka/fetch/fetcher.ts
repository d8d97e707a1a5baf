/** Runs the fetches of all connections. */
import { messageOf } from '../../base/any-error.ts';
import { lru } from '../../base/lru.ts';
import type { BrokerContext, Call, Peer } from '../api.ts';
import { failureOf } from '../errors.ts';
import type { KafkaSettings } from '../options.ts';
import { KeptCursors } from './kept-cursors.ts';
import { LongPoll } from './long-poll.ts';
import { FetchMemory } from './memory.ts';
import type { PartitionOutcome, WantedPartition } from './partition-fetch.ts';
import { ResponseBuffer } from './response-buffer.ts';

/** Milliseconds for which the same error does not go to `onError` again: clients retry many times a second. */
const REPORT_INTERVAL = 60_000;
const REPORTS_REMEMBERED = 1_024;

export interface FetchLimits {
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes: number;
}

interface Consumer {
  readonly cursors: KeptCursors;
  /** The first partition that the last response had no room for. The next one starts there. */
  unserved: string | undefined;
}

export class Fetcher {
  readonly memory: FetchMemory;
  readonly #context: BrokerContext;
  readonly #consumers = new WeakMap<Peer, Consumer>();
  readonly #reportedAt = lru<string, number>(REPORTS_REMEMBERED);
  readonly #reporting: KafkaSettings;

  constructor(context: BrokerContext) {
    this.#context = context;
    this.memory = new FetchMemory(context.settings.maxBufferedFetchBytes, context.timers);
    this.#reporting = { ...context.settings, onError: (error) => this.#report(error) };
  }

  /** The outcome of each partition, by its key. */
  async fetch(
    wanted: readonly WantedPartition[],
    limits: FetchLimits,
    call: Pick<Call, 'peer' | 'whenSent'>,
  ): Promise<Map<string, PartitionOutcome>> {
    const { clock, timers } = this.#context;
    const consumer = this.#consumerOf(call.peer);
    const unserved = wanted.findIndex(({ key }) => key === consumer.unserved);
    const ordered = unserved > 0 ? [...wanted.slice(unserved), ...wanted.slice(0, unserved)] : wanted;
    const response = new ResponseBuffer(this.memory, limits.minBytes, limits.maxBytes);
    const parts = { clock, timers, response, memory: this.memory, cursors: consumer.cursors, ending: call.peer.ending };
    const poll = new LongPoll(ordered, parts);
    try {
      await poll.run(limits.maxWaitMs);
      consumer.unserved = poll.partitions.find(({ isUnserved }) => isUnserved)?.wanted.key;
      return new Map(poll.partitions.map((partition) => [partition.wanted.key, partition.outcome()]));
    } finally {
      for (const partition of poll.partitions) partition.close();
      call.whenSent(() => response.release());
    }
  }

  /** As `failureOf`, without repeating itself to `onError`. */
  codeOf(error: unknown): number {
    return failureOf(error, { settings: this.#reporting }).errorCode;
  }

  #report(error: unknown): void {
    const { clock, settings } = this.#context;
    const message = messageOf(error);
    if (clock.monotonic() < (this.#reportedAt.get(message) ?? -Infinity) + REPORT_INTERVAL) return;
    this.#reportedAt.set(message, clock.monotonic());
    settings.onError(error);
  }

  #consumerOf(peer: Peer): Consumer {
    let consumer = this.#consumers.get(peer);
    if (consumer === undefined) {
      consumer = { cursors: new KeptCursors(this.#context, peer.ending), unserved: undefined };
      this.#consumers.set(peer, consumer);
    }
    return consumer;
  }
}
