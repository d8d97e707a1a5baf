/** What the network layer and the request handlers know of each other. */
import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import type { Timers } from '../../base/timers.ts';
import type { Batch, Store } from '../../index.ts';
import type { KafkaSettings } from './options.ts';
import type { Draft, Type } from './wire/schema.ts';

/** The only broker. It is the controller, every partition's leader and every group's coordinator. */
export const NODE_ID = 1;

export interface BrokerContext {
  readonly store: Store;
  readonly settings: KafkaSettings;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  /** Whether other processes write to the store too. */
  readonly shared: boolean;
  /** A batch that fails with `ERR_MILLRACE_OFFSET_CONFLICT` once another listener has taken the lease. */
  fencedBatch(): Batch;
}

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** A connection: the same object for all its requests. */
export interface Peer {
  /** The client's IP address. */
  readonly host: string;
  /** Where this client is told to find the broker. */
  readonly advertised: Endpoint;
  /** Aborted when the connection ends or the listener closes. Long polls and joins must stop waiting. */
  readonly ending: AbortSignal;
}

/** One request. */
export interface Call {
  readonly version: number;
  readonly clientId: string;
  readonly peer: Peer;
  /**
   * Lets the connection's next request start before this one is answered, if it is of the same API. Otherwise requests
   * run one at a time. Responses always keep their order.
   */
  admitNext(): void;
  /** Frees the request's memory. The handler must have copied all bytes that it still needs. */
  releaseRequest(): void;
  /** Runs `action` when the socket no longer needs the response's memory, or it is clear that none is sent. */
  whenSent(action: () => void): void;
}

/** One kind of request. `Parts` are the parts of the broker that it uses. */
export interface Api<Parts, Request = unknown, Response = unknown> {
  readonly key: number;
  readonly name: string;
  readonly versions: readonly [first: number, last: number];
  readonly flexibleFrom: number;
  readonly request: Type<Request>;
  readonly response: Type<Response>;
  /** Nothing is sent for `undefined`. An exception closes the connection. */
  handle(request: Request, call: Call, parts: Parts): Answer<NoInfer<Response>> | Promise<Answer<NoInfer<Response>>>;
}

type Answer<Response> = Draft<Response> | undefined;

/** Checks the handler against the types of the messages, which the table of all APIs does not keep. */
export function defineApi<Parts, Request, Response>(api: Api<Parts, Request, Response>): Api<Parts> {
  return api;
}
