/** The creation of streams, of which one command takes many. */
import {
  haveSameSettings,
  metadataTextOf,
  type StreamConfig,
  type StreamDescription,
  withMetadata,
} from '../../record/stream-config.ts';
import { describeStream } from '../queries/stream-queries.ts';
import type { StateEvent } from '../state/event.ts';
import type { State } from '../state/state.ts';
import { checkRoomToCreate } from '../state/stream-limit.ts';
import { checkConfig, checkStreamName } from './checks.ts';
import type { Decision } from './decision.ts';

export interface NewStream {
  readonly name: string;
  readonly config: StreamConfig;
}

export interface Created {
  readonly stream: StreamDescription;
  readonly created: boolean;
}

/** Judges creations one after the other, each as if those before it were applied. */
export class NewStreams {
  readonly events: StateEvent[] = [];
  readonly #state: State;
  readonly #made: Map<string, StreamDescription> = new Map();
  readonly #catalogue: { readonly streams: { size: number }; catalogueBytes: number; readonly heapBytes: number };
  /** Of the last stream. The handles of those that are alike share it. */
  #config: StreamConfig | undefined;

  constructor(state: State) {
    const { streams, catalogueBytes, heapBytes } = state;
    this.#state = state;
    this.#catalogue = { streams: { size: streams.size }, catalogueBytes, heapBytes };
  }

  /** A creation that throws leaves no trace. */
  add(wanted: NewStream): Created {
    const name = checkStreamName(wanted.name);
    const row = this.#state.streams.named(name);
    const existing = row === undefined ? this.#made.get(name) : describeStream(row);
    if (existing !== undefined) return { stream: existing, created: false };
    const isLikeLast = this.#config !== undefined && haveSameSettings(this.#config, wanted.config);
    const config = (this.#config = isLikeLast ? (this.#config as StreamConfig) : checkConfig(wanted.config));
    const metadata = metadataTextOf(wanted.config);
    this.#catalogue.catalogueBytes += checkRoomToCreate(this.#catalogue, name, metadata);
    this.#catalogue.streams.size += 1;
    const streamId = this.#state.nextStreamId + this.#made.size;
    this.events.push({ type: 'streamCreated', streamId, name, config });
    if (metadata !== undefined) this.events.push({ type: 'metadataSet', streamId, metadata });
    const stream = { streamId, name, config: withMetadata(config, metadata) };
    this.#made.set(name, stream);
    return { stream, created: true };
  }
}

export function createStream(state: State, name: string, config: StreamConfig): Decision<Created> {
  const streams = new NewStreams(state);
  return { answer: streams.add({ name, config }), events: streams.events };
}
