/** What feeds and offsets need of a store's open streams. `OpenStreams` in `src/store` documents each method. */
import type { WritableStreamState } from '../append/frame-appender.ts';
import type { StreamDescription } from '../record/stream-config.ts';
import type { OpenStreamOptions } from './stream-options.ts';
import type { Stream } from './stream.ts';
import type { StreamState } from './tail.ts';

type OpenStream = StreamState & { readonly handle: Stream };

export interface StoreStreams {
  open(name: string, options?: OpenStreamOptions): Stream | Promise<Stream>;
  findIndex(name: string): Promise<OpenStream | undefined>;
  stateOf(streamId: number): OpenStream | undefined;
  describe(name: string): Promise<StreamDescription | undefined>;
  hand<Taken>(name: string, options: OpenStreamOptions, take: (state: WritableStreamState) => Taken): Promise<Taken>;
  recent(): Iterable<OpenStream>;
  withUnflushedTracking(): number[];
  trackerOf(stream: StreamDescription): Promise<StreamState['tracker']>;
  delete(name: string, onlyId?: number): Promise<boolean>;
  deleteEmptied(streams: readonly StreamDescription[], rule?: 'unwritten'): Promise<void>;
  deleteExactly(stream: StreamDescription): Promise<boolean>;
}
