/** Hands a publisher's new records to the lane, and follows their ids until they are durable, failed or withdrawn. */
import type { GroupSplit } from '../append/durability.ts';
import type { WritableStreamState } from '../append/frame-appender.ts';
import type { Lane } from '../append/lane.ts';
import { type GroupInput, groupOf, groupRoom, type PublishedBatch, type Publishing } from '../append/record-group.ts';
import type { RefusedIds } from '../append/refused-ids.ts';
import { onAbort } from '../base/abort-listeners.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import type { AppendKey } from '../record/text-key.ts';
import type { RecordValue } from '../record/record-input.ts';
import type { Published } from './publisher-answers.ts';
import { type Call, type Claim, offsetAt } from './publisher-call.ts';
import type { PublisherReferences } from './stream-references.ts';

export interface Claimant {
  readonly reference: string;
  refused(ids: readonly number[], error: unknown): void;
  now(): number;
}

/** Single appends that share a frame: their offsets are consecutive, and they become durable or fail together. */
class FrameClaim implements Claim {
  publishingId: number = -1;
  readonly ids: number[] = [];
  readonly serial: number;
  isDurable: boolean = false;
  readonly #firstOffset: Promise<number>;
  #answered: number = 0;
  readonly #answer = (first: number): Published => ({ offset: first + this.#answered++, duplicate: false });

  constructor(firstOffset: Promise<number>, serial: number) {
    this.#firstOffset = firstOffset;
    this.serial = serial;
  }

  get offset(): Promise<number> {
    return this.#firstOffset.then((first) => first + this.ids.length - 1);
  }

  add(publishingId: number): Promise<Published> {
    this.publishingId = publishingId;
    this.ids.push(publishingId);
    return this.#firstOffset.then(this.#answer);
  }
}

/** In all methods, `last` is the publisher's last id before the call, or -1. */
export class PublisherClaims {
  /** A commit failed, and the claims made after it are still in flight. */
  isInDoubt: boolean = false;
  /** The lane failed with records in flight: the last id known here may not be stored. */
  failure: MillraceError | undefined;
  readonly #publisher: Claimant;
  readonly #stream: WritableStreamState;
  readonly #publishing: Publishing;
  /** As of the latest claim: records are still placed, and may fail, once the stream refuses to hand these out. */
  #references: PublisherReferences | undefined;
  #latest: Claim | undefined;
  /** The latest claim, while more records may join it. */
  #open: FrameClaim | undefined;
  #serial: number = 0;
  /** Claims up to this serial came before a truncation. */
  #forgottenUpTo: number = 0;

  constructor(publisher: Claimant, stream: WritableStreamState) {
    const { reference } = publisher;
    const tag = { reference: Buffer.from(reference), publishingId: 0, sharesFrame: false };
    this.#publisher = publisher;
    this.#stream = stream;
    this.#publishing = {
      tag,
      frameDurable: undefined,
      placed: (publishingId, offset) => this.#references?.published(reference, publishingId, offset, tag.sharesFrame),
    };
  }

  /** The claim of the highest id. It takes no more records once it was handed out. */
  latest(): Claim | undefined {
    this.#close();
    return this.#latest;
  }

  /** Present while single appends are in flight: no other thread can have the stream then, so `lastId` is the last. */
  get referencesInFlight(): PublisherReferences | undefined {
    return this.#open?.isDurable === false ? this.#references : undefined;
  }

  get lastId(): number | undefined {
    return this.#latest?.publishingId;
  }

  get refusals(): RefusedIds | undefined {
    return this.#stream.refusals?.get(this.#publisher.reference);
  }

  /** Appends one record, without the lists of a call. Throws before anything is claimed. */
  appendOne(
    lane: Lane,
    references: PublisherReferences,
    last: number,
    publishingId: number,
    value: RecordValue,
    key: AppendKey,
    timestamp: number | undefined,
  ): Promise<Published> {
    this.#references = references;
    this.#publishing.tag.publishingId = publishingId;
    const durable = lane.append(this.#stream, value, key, timestamp, undefined, this.#publishing);
    this.refusals?.accepted(last, [publishingId]);
    if (this.#open === undefined || durable !== this.#publishing.frameDurable) {
      this.#latest = this.#open = this.#frameClaim(lane, last, durable);
      this.#publishing.frameDurable = durable;
    }
    return this.#open.add(publishingId);
  }

  /** With this promise in between, single appends are answered in step with other calls, and so in call order. */
  #frameClaim(lane: Lane, last: number, durable: Promise<number>): FrameClaim {
    const firstOffset = durable.then(
      (first) => {
        this.#stored(claim);
        return first;
      },
      (error: unknown) => this.#failed(lane, claim, last, claim.ids, error),
    );
    const claim: FrameClaim = new FrameClaim(firstOffset, (this.#serial += 1));
    return claim;
  }

  /** Resolves with the first offset. Throws before anything is claimed: a refused record can be sent again. */
  appendCall(
    lane: Lane,
    references: PublisherReferences,
    last: number,
    { ids, records, bounded, signal }: Call<unknown>,
    splits: GroupSplit[],
  ): Promise<number> {
    this.#references = references;
    this.#close();
    const withdrawal = signal && new AbortController();
    let isPlaced = false;
    const batch: PublishedBatch = {
      tag: this.#publishing.tag,
      publishingIds: ids,
      bounded,
      placed: (publishingId, offset) => {
        isPlaced = true;
        this.#publishing.placed(publishingId, offset);
      },
    };
    const firstOffset = lane.appendMany(this.#stream, records, batch, splits, withdrawal?.signal);
    this.refusals?.accepted(last, ids);
    const offset: Promise<number> = firstOffset.then(
      (first) => {
        this.#stored(claim);
        return offsetAt(ids.length - 1, first, splits);
      },
      (error: unknown) => {
        if (withdrawal?.signal.aborted === true) throw error;
        return this.#failed(lane, claim, last, ids, error);
      },
    );
    offset.catch(() => undefined);
    const previous = signal && this.#latest;
    const claim: Claim = { publishingId: ids.at(-1) as number, offset, serial: (this.#serial += 1), isDurable: false };
    this.#latest = claim;
    if (signal === undefined || isPlaced) return firstOffset;
    this.#withdrawOn(signal, claim, () => {
      if (isPlaced || !signal.aborted) return false;
      withdrawal?.abort(signal.reason);
      this.#restore(previous);
      this.refusals?.rewind(last);
      const error = new MillraceError('ERR_MILLRACE_QUEUE_FULL', 'its sender gave up while the ring was full');
      this.#publisher.refused(ids, error);
      return true;
    });
    return firstOffset;
  }

  isAtomic({ maxRecordBytes, producer: { geometry }, clock, feeds }: Lane, records: GroupInput): boolean {
    const room = groupRoom(groupOf(records, undefined), this.#publishing, { maxRecordBytes, geometry }, clock.now());
    return room.isAtomic && feeds.keepsWhole(this.#stream, room.bytes);
  }

  /** Returns what forgets the ids claimed so far. */
  toForget(): () => void {
    this.#close();
    const serial = this.#serial;
    return () => {
      this.#forgottenUpTo = serial;
      this.#restore(this.#latest);
    };
  }

  #close(): void {
    this.#open = this.#publishing.frameDurable = undefined;
  }

  #stored(claim: Claim): void {
    claim.isDurable = true;
    const { refusals } = this;
    if (refusals?.isAwaiting === true) refusals.answered(this.#publisher.now());
  }

  #failed(lane: Lane, claim: Claim, last: number, ids: readonly number[], error: unknown): never {
    this.#close();
    this.#publisher.refused(ids, error);
    this.failure = lane.failure;
    this.refusals?.rewind(last);
    this.isInDoubt = this.#latest !== claim;
    if (this.#latest === claim) {
      this.#latest = undefined;
      this.#references?.forget(this.#publisher.reference);
    }
    throw error;
  }

  #restore(claim: Claim | undefined): void {
    this.#latest = claim !== undefined && claim.serial > this.#forgottenUpTo ? claim : undefined;
  }

  #withdrawOn(signal: AbortSignal, claim: Claim, withdraw: () => boolean): void {
    claim.withdraw = withdraw;
    const forget = onAbort(signal, () => this.#withdrawAbandoned());
    const settled = (): void => {
      claim.withdraw = undefined;
      forget();
    };
    claim.offset.then(settled, settled);
    if (signal.aborted) this.#withdrawAbandoned();
  }

  /** Newest first, so that no id overtakes a withdrawn one. */
  #withdrawAbandoned(): void {
    let goesOn = true;
    while (goesOn) goesOn = !this.isInDoubt && this.#latest?.withdraw?.() === true;
  }
}
