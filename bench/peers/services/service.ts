/** What the request handlers of a service ask of an engine. Streams have numbers, and values are JSON strings. */
import type { Message } from '../messages.ts';

export type ServiceName = 'inbox' | 'orders' | 'accounts' | 'gateway' | 'topic' | 'trickle';

export type Send = (sequence: number, message: Message) => PromiseLike<unknown>;

/** A write resolves when it is on disk. `sequence` is the number that the record gets in its stream. */
export interface ServiceStore<Handle = unknown> {
  create(stream: number): PromiseLike<unknown>;
  find(stream: number): Handle | Promise<Handle>;
  append(handle: Handle, sequence: number, value: string): PromiseLike<unknown>;
  /** Rejects if `sequence` is taken. */
  appendIfNext(handle: Handle, sequence: number, value: string): PromiseLike<unknown>;
  /** Its records have a key and two headers. A publisher also stores its last id. */
  sender(handle: Handle, publishes: boolean): Send;
  read(handle: Handle): string[] | Promise<string[]>;
  last(handle: Handle): string | undefined | Promise<string | undefined>;
  /** Does the work that the engine has put off. */
  flush(): Promise<unknown>;
  /** Segments flushed so far. Only millrace has it. */
  flushCount?(): number;
  close(): Promise<void>;
}
