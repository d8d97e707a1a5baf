/**
 * Everything the coordinator knows, in memory. No clock, no I/O, no randomness: `apply` alone changes it, from events.
 */
import { required } from '../../base/assert.ts';
import { mapped, type Sliced, sorted } from '../../base/slices.ts';
import { isHiddenName, isIndexName } from '../../record/feed-definition.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import type { FlushedSlot, ObjectState } from '../coordinator.ts';
import { formatObjectKey, parseObjectKey } from '../object-key.ts';
import { isTimedMarker } from '../../record/offset-markers.ts';
import { DeadMetadata } from './dead-metadata.ts';
import { FeedRows } from './feed-rows.ts';
import { NameIndex } from './name-index.ts';
import type { FinishedJob, JobRow, ObjectRow, PendingTrim, StreamRow } from './rows.ts';
import { RunTable } from './run-table.ts';
import type { StreamIndex, StreamKey } from './stream-index.ts';
import { SharedConfigs } from './shared-config.ts';
import { checkRoomToLoad, heapBytesOf, metadataHeapBytes } from './stream-limit.ts';
import { StreamRows } from './stream-rows.ts';
import { isConsumerName } from '../../record/consumer-state.ts';

const GROWTH_SHARE: number = 1 / 64;

export class State {
  /** The coordinator's time; never less than before. It counts from 1, since rows say 0 for "never". */
  now = 1;
  nextStreamId = 1;
  nextObjectNumber = 1;
  nextJobId = 1;

  readonly runs: RunTable = new RunTable();
  readonly streams: StreamRows = new StreamRows();
  /** Streams with pending trims, by id. */
  readonly trimming: Map<number, StreamRow> = new Map();
  readonly feeds: FeedRows = new FeedRows();
  /** By ascending number: objects are inserted in that order. */
  readonly objects: Map<number, ObjectRow> = new Map();
  /**
   * Objects by state, in the order in which they entered it: for deleting and gone ones, where time cannot go back,
   * that is the order of their times.
   */
  readonly byState: Readonly<Record<ObjectState, Set<ObjectRow>>> = {
    reserved: new Set(),
    committed: new Set(),
    deleting: new Set(),
    gone: new Set(),
  };
  readonly jobs: Map<number, JobRow> = new Map();
  readonly finishedJobs: Map<number, FinishedJob> = new Map();
  /** By lane. */
  readonly lanes: Map<number, FlushedSlot> = new Map();
  committedBytes = 0;
  liveBytes: number;
  deletingBytes = 0;
  /** The sum of the streams' `records`. */
  records: number;
  /** Derived from the rows, and in no snapshot. */
  readonly indexes: Map<StreamKey, StreamIndex> = new Map();
  reconfigurations = 0;
  /** The streams of the latest reconfigurations, oldest first. */
  readonly reconfigured: number[] = [];
  /** Counts the events that change a stream without passing through the WAL. */
  edits = 0;
  /** No stream's settings, metadata or consumers have changed after this time. Date markers do not count. */
  revisedAt = 0;
  /** A stream with a deletion deadline was deleted since the state was loaded. */
  hasErasedStream = false;
  readonly deadMetadata: DeadMetadata = new DeadMetadata();
  /** What the streams count against `heapBytes`. */
  catalogueBytes = 0;
  /** Among the consumers of all streams. */
  dateMarkers = 0;
  readonly heapBytes: number;
  /** Of the streams of `millrace/consume`, which are found without sorting all names. */
  readonly consumerNames: NameIndex = new NameIndex([]);
  /** The ids of those streams and of the feeds' indexes, which no count includes. */
  readonly hidden: Set<number> = new Set();
  readonly #grown: (() => void) | undefined;
  readonly configs: SharedConfigs = new SharedConfigs();
  #names: NameIndex | undefined;
  #sorting: Sliced<void> | undefined;

  /**
   * `heapBytes`: the size of the heap that it lives in, which limits the number of streams.
   * `grown` is called whenever the catalogue has grown by another `GROWTH_SHARE` of the heap.
   */
  constructor(heapBytes: number = Infinity, grown?: () => void) {
    // These start as `undefined`, or their first sum out of a page would change the shape of the state.
    this.liveBytes = this.records = 0;
    this.#grown = grown;
    this.heapBytes = heapBytes;
  }

  /** How many streams a listing shows. */
  get userStreams(): number {
    return this.streams.size - this.hidden.size;
  }

  /** Sorted when somebody first asks, and kept in order from then on. */
  *names(): Sliced<NameIndex> {
    // Questions that come at the same time share one sort, each advancing it in its own slices.
    while (this.#names === undefined) {
      const step = (this.#sorting ??= this.#sortNames()).next();
      if (step.done !== true) yield step.value;
    }
    this.#sorting = undefined;
    return this.#names;
  }

  *#sortNames(): Sliced<void> {
    const names = yield* mapped(this.streams.values(), 0.2, ({ name }) => name);
    this.#names = new NameIndex(yield* sorted(names, (left, right) => (left < right ? -1 : 1)));
  }

  /** Throws `ERR_MILLRACE_TOO_MANY_STREAMS` when the heap cannot hold it. */
  addStream(streamId: number, name: string, config: StreamConfig): StreamRow {
    const stream = this.streams.add(streamId, name, this.configs.share(config));
    this.#names?.add(name);
    if (isHiddenName(name)) {
      this.hidden.add(streamId);
      if (isIndexName(name)) this.feeds.row(streamId);
      else this.consumerNames.add(name);
    }
    this.grow(heapBytesOf(name));
    return stream;
  }

  removeStream(stream: StreamRow): void {
    this.records -= stream.records;
    this.#names?.delete(stream.name);
    this.trimming.delete(stream.streamId);
    this.feeds.delete(stream.streamId);
    if (isConsumerName(stream.name)) this.consumerNames.delete(stream.name);
    this.hidden.delete(stream.streamId);
    this.catalogueBytes -= heapBytesOf(stream.name) + metadataHeapBytes(stream.metadata);
    for (const reference of stream.consumers.keys()) if (isTimedMarker(reference)) this.dateMarkers -= 1;
    this.hasErasedStream ||= stream.config.deletionDeadline !== undefined;
    this.deadMetadata.deleted(stream, this.now);
    this.streams.delete(stream);
  }

  /** `undefined` removes the consumer. */
  setConsumer(stream: StreamRow, reference: string, offset: number | undefined): void {
    const consumers = stream.writableConsumers();
    const before = consumers.size;
    if (offset === undefined) consumers.delete(reference);
    else consumers.set(reference, offset);
    if (isTimedMarker(reference)) this.dateMarkers += consumers.size - before;
    else this.revisedAt = this.now;
  }

  setConfig(stream: StreamRow, config: StreamConfig): void {
    this.streams.setConfig(stream, this.configs.share(config));
    if (config.retention.deleteWhenEmpty !== true) stream.lastRecordAt = undefined;
    this.deadMetadata.configured(stream, this.now);
    this.revisedAt = this.now;
  }

  /** Throws `ERR_MILLRACE_TOO_MANY_STREAMS` when the heap cannot hold it. */
  setMetadata(stream: StreamRow, metadata: string | undefined): void {
    this.deadMetadata.replaced(stream, this.now);
    this.revisedAt = this.now;
    const growth = metadataHeapBytes(metadata) - metadataHeapBytes(stream.metadata);
    (stream.extras ??= {}).metadata = metadata;
    this.feeds.define(stream.streamId, metadata);
    this.grow(growth);
  }

  /** Counts bytes against the heap. */
  grow(bytes: number): void {
    const step = this.heapBytes * GROWTH_SHARE;
    const passesStep = this.#grown !== undefined && (this.catalogueBytes % step) + bytes >= step;
    this.catalogueBytes += bytes;
    checkRoomToLoad(this);
    if (passesStep) this.#grown?.();
  }

  addPendingTrim(stream: StreamRow, trim: PendingTrim): void {
    ((stream.extras ??= {}).pendingTrims ??= []).push(trim);
    this.trimming.set(stream.streamId, stream);
  }

  /** Forgets the oldest `count`. */
  endPendingTrims(stream: StreamRow, count: number): void {
    stream.extras?.pendingTrims?.splice(0, count);
    if (stream.pendingTrims.length === 0) this.trimming.delete(stream.streamId);
  }

  stream(streamId: number): StreamRow {
    return required(this.streams.get(streamId), 'an event names an existing stream');
  }

  object(objectNumber: number): ObjectRow {
    return required(this.objects.get(objectNumber), 'an event names an existing object');
  }

  job(jobId: number): JobRow {
    return required(this.jobs.get(jobId), 'an event names an existing job');
  }

  /** The object of a key that was made here and is still remembered. */
  findObject(key: string): ObjectRow | undefined {
    const parts = parseObjectKey(key);
    if (parts === undefined) return undefined;
    const object = this.objects.get(parts.number);
    return object?.nonce === parts.nonce ? object : undefined;
  }
}

export function keyOf(object: ObjectRow): string {
  return formatObjectKey(object.number, object.nonce);
}
