/** Commits on simulated time, with members that a test sets directly. The topic `t` has ten records. */
import type { TestContext } from 'node:test';
import type { OpenOptions, Store } from '../../../src/index.ts';
import type { Api, Call } from '../../../src/products/kafka/api.ts';
import { Commits, type OffsetParts } from '../../../src/products/kafka/commits/commits.ts';
import { OFFSET_COMMIT } from '../../../src/products/kafka/commits/offset-commit.ts';
import { OFFSET_FETCH } from '../../../src/products/kafka/commits/offset-fetch.ts';
import type { Membership } from '../../../src/products/kafka/groups/membership.ts';
import { Topics } from '../../../src/products/kafka/topics/topics.ts';
import type { Batch } from '../../../src/store/batch.ts';
import { SimulatedTime } from '../../../src/testing/simulated-time.ts';
import { brokerContext } from '../../support/kafka.ts';
import { numbered, StoreFolder } from '../../support/test-store.ts';

export const DAY = 86_400_000;

/** What the tests read of a response. */
export interface Answer {
  readonly errorCode: number;
  readonly topics: [{ name: string; partitions: [{ errorCode: number; committedOffset: bigint }] }];
  readonly groups: Answer[];
}

export class Subject {
  readonly time: SimulatedTime = new SimulatedTime();
  readonly errors: unknown[] = [];
  readonly folder: StoreFolder;
  store!: Store;
  parts!: OffsetParts;
  batches = 0;
  /** Runs instead of each batch's `commit`. */
  around: (commit: () => Promise<number[]>, batch: Batch) => Promise<number[]> = (commit) => commit();
  #timers = this.time.process();
  readonly #occupied = new Set<string>();

  static async open(t: TestContext, options: Partial<OpenOptions> = {}): Promise<Subject> {
    const subject = new Subject(t);
    subject.store = await subject.folder.open({ compaction: false, ...options });
    await (await subject.store.stream('t')).appendMany(numbered(10));
    await subject.restart();
    return subject;
  }

  constructor(t: TestContext) {
    this.folder = new StoreFolder(t);
  }

  /** As after a crash of the listener. */
  async restart({ downtime = 0, maxBytes }: { downtime?: number; maxBytes?: number } = {}): Promise<void> {
    this.#timers.end();
    this.#occupied.clear();
    this.time.passAtOnce(downtime);
    this.#timers = this.time.process();
    const shared = await this.store.isShared();
    const overrides = { shared, clock: this.time, timers: this.#timers, fencedBatch: () => this.#batch() };
    const context = brokerContext(this.store, { onError: (error) => this.errors.push(error) }, overrides);
    const groups: Membership = {
      onOccupancy: () => undefined,
      census: () => ({ members: 0, sessionTimeout: 0 }),
      expect: () => undefined,
      checkCommit: () => undefined,
      hasMembers: (group) => this.#occupied.has(group),
      protocolType: (group) => (this.#occupied.has(group) ? 'consumer' : undefined),
      isSubscribed: () => false,
    };
    const parts = { context, groups, topics: new Topics(context) };
    this.parts = { ...parts, commits: await Commits.open(parts, maxBytes) };
  }

  async occupy(group: string, hasMembers = true): Promise<void> {
    if (hasMembers) this.#occupied.add(group);
    else this.#occupied.delete(group);
    this.parts.groups.onOccupancy(group, hasMembers);
    await this.parts.commits.commit([]);
  }

  /** Ends with a sweep. */
  async pass(milliseconds: number): Promise<void> {
    this.time.passAtOnce(milliseconds);
    await this.parts.commits.commit([]);
    await new Promise(setImmediate);
  }

  /** Returns the error code. */
  async commit(groupId: string, offset: number, committedMetadata = '', retentionTimeMs = -1): Promise<number> {
    const partition = { partitionIndex: 0, committedLeaderEpoch: -1, commitTimestamp: -1, committedMetadata };
    const topics = [{ name: 't', partitions: [{ ...partition, committedOffset: BigInt(offset) }] }];
    return (await this.#call(OFFSET_COMMIT, { groupId, retentionTimeMs, topics })).topics[0].partitions[0].errorCode;
  }

  async fetch(groupId: string): Promise<number | string> {
    const { errorCode, topics } = await this.#call(OFFSET_FETCH, {
      groupId,
      topics: [{ name: 't', partitionIndexes: [0] }],
    });
    return errorCode === 0 ? Number(topics[0].partitions[0].committedOffset) : `error ${errorCode}`;
  }

  async #call(api: Api<OffsetParts>, request: object): Promise<Answer> {
    return api.handle(
      request,
      { version: 4, admitNext: () => undefined } as unknown as Call,
      this.parts,
    ) as Promise<Answer>;
  }

  #batch(): Batch {
    const batch = this.store.batch();
    const commit = batch.commit.bind(batch);
    batch.commit = () => this.around(commit, batch);
    this.batches += 1;
    return batch;
  }
}
