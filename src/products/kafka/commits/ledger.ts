/** Decides which entries a commit, a deletion or the passing of time adds to the log. Calls must not overlap. */
import { SteadyTime } from '../../../base/clock.ts';
import { Slicer } from '../../../base/slices.ts';
import { MIB } from '../../../limits/limits.ts';
import type { BrokerContext } from '../api.ts';
import type { Membership } from '../groups/membership.ts';
import { LOOKUP_LIFETIME } from '../topics/directory.ts';
import type { TopicLookup } from '../topics/topic.ts';
import type { Commit, Entry, GroupState } from './format.ts';
import type { CommitLog } from './log.ts';
import { removeMirror, withMirror } from './mirrors.ts';
import { ENTRY_WORK } from './recovery.ts';
import { isTopicOf } from './requested-topics.ts';
import { bytesOf, type CommitTable, partitionKey } from './table.ts';

export const COMMIT_BYTES_MAX: number = 128 * MIB;
const MIRRORS_AT_ONCE = 128;
const MIRROR_WORK = 32;

export interface CommitParts {
  readonly context: BrokerContext;
  readonly topics: TopicLookup;
  readonly groups: Membership;
}

export class Ledger {
  readonly table: CommitTable;
  readonly #log: CommitLog;
  readonly #parts: CommitParts;
  readonly #maxBytes: number;
  readonly #time: SteadyTime;
  readonly #slicer = new Slicer();
  /** Which topics are gone at one revision of the settings, by the id of their first partition. */
  #topics: { revision: string | undefined; since: number; gone: Map<number, boolean | undefined> } | undefined;

  constructor(parts: CommitParts, log: CommitLog, maxBytes: number) {
    this.table = log.table;
    this.#log = log;
    this.#parts = parts;
    this.#maxBytes = maxBytes;
    this.#time = new SteadyTime(parts.context.clock);
  }

  /** Writes the commits, and the states of the groups whose members have `changed`. Returns what found no room. */
  async commit(commits: readonly Commit[], changed: ReadonlySet<string>): Promise<ReadonlySet<Commit>> {
    const groups = new Set([...changed].filter((group) => this.table.state(group) !== undefined));
    if (commits.length === 0 && groups.size === 0) return new Set();
    await this.#log.prepare();
    const { admitted, refused } = await this.#admit(commits);
    const news = admitted.filter((commit) => !this.#isRedundant(commit));
    const writes = await this.#each(news, (topics, commit) => withMirror(topics, commit, this.table.get(commit)));
    await this.#removeMirrors(
      writes.flatMap((write) => ('offset' in write && write.mirror === null ? (this.table.get(write) ?? []) : [])),
    );
    for (const { group } of admitted) groups.add(group);
    await this.#log.write([...writes, ...[...groups].flatMap((group) => this.#newState(group, changed.has(group)))]);
    return refused;
  }

  async remove(commits: readonly Commit[]): Promise<void> {
    if (commits.length === 0) return;
    await this.#log.prepare();
    await this.#remove(commits, () => true);
  }

  /** Records who has members, and removes the commits that have expired or whose topic is gone. */
  async sweep(): Promise<void> {
    await this.repair();
    const states: GroupState[] = [];
    const due: Commit[] = [];
    const gone = await this.#knownTopics();
    const isDue = (commit: Commit): boolean => gone.get(commit.head) === true || this.#hasExpired(commit);
    for (const entry of this.table.snapshot()) {
      await this.#slicer.spend(1);
      if (entry.type !== 'commit') states.push(...this.#newState(entry.group, false));
      else {
        if (!gone.has(entry.head)) gone.set(entry.head, await this.#isTopicGone(entry));
        if (isDue(entry)) due.push(entry);
      }
    }
    await this.#log.write(states);
    await this.#remove(due, isDue);
  }

  repair(): Promise<void> {
    return this.#log.repair();
  }

  /** `isDue` is asked as each step is written, since a member may have joined meanwhile. */
  async #remove(commits: readonly Commit[], isDue: (commit: Commit) => boolean): Promise<void> {
    function* deletions(): Generator<Entry> {
      for (const commit of commits) if (isDue(commit)) yield { ...commit, type: 'delete' };
    }
    await this.#removeMirrors(commits.filter(isDue));
    await this.#log.write(deletions());
  }

  /** Comes before the log forgets them, or nothing would remove them after a crash. */
  async #removeMirrors(commits: readonly Commit[]): Promise<void> {
    const { context } = this.#parts;
    if (commits.every(({ mirror }) => mirror === null)) return;
    // A batch cannot delete an offset, so the lease is checked separately.
    if (context.shared) await context.fencedBatch().commit();
    await this.#each(commits, removeMirror);
  }

  /** Of several commits for one partition, the last counts. One that takes no more memory is always admitted. */
  async #admit(commits: readonly Commit[]): Promise<{ admitted: Commit[]; refused: Set<Commit> }> {
    const groups = new Map<string, Map<string, Commit>>();
    const refused = new Set<Commit>();
    let room = this.#maxBytes - this.table.bytes;
    for (const commit of commits) {
      await this.#slicer.spend(ENTRY_WORK);
      const { group } = commit;
      const latest = groups.get(group) ?? new Map<string, Commit>();
      let growth = bytesOf(commit) - bytesOf(latest.get(partitionKey(commit)) ?? this.table.get(commit));
      if (latest.size === 0 && this.table.state(group) === undefined) growth += bytesOf(this.#newState(group, true)[0]);
      if (growth > Math.max(0, room) || !this.#log.fits(commit)) refused.add(commit);
      else {
        room -= growth;
        groups.set(group, latest.set(partitionKey(commit), commit));
      }
    }
    return { admitted: [...groups.values()].flatMap((latest) => [...latest.values()]), refused };
  }

  /** Without members, even an unchanged commit matters: it puts off the expiry. */
  #isRedundant(commit: Commit): boolean {
    const stored = this.table.get(commit);
    const fields = ['offset', 'leaderEpoch', 'metadata', 'retention'] as const;
    return this.#parts.groups.hasMembers(commit.group) && fields.every((name) => stored?.[name] === commit[name]);
  }

  /** Nothing if the stored state is right. `hasChanged`: members came or left since it was stored. */
  #newState(group: string, hasChanged: boolean): GroupState[] {
    const { groups, context } = this.#parts;
    const stored = this.table.state(group);
    const protocolType = groups.protocolType(group) ?? stored?.protocolType ?? '';
    const since = (hasChanged ? null : stored?.emptySince) ?? context.clock.now();
    const emptySince = groups.hasMembers(group) ? null : since;
    const state: GroupState = { type: 'group', group, protocolType, emptySince, ...groups.census(group) };
    const fields = ['protocolType', 'emptySince', 'members', 'sessionTimeout'] as const;
    if (fields.every((name) => stored?.[name] === state[name])) return [];
    // A protocol type that is too long for a record must not fail the commits that share its batch.
    return [this.#log.fits(state) ? state : { ...state, protocolType: '' }];
  }

  #hasExpired({ group, time, retention }: Commit): boolean {
    const { groups, context } = this.#parts;
    const age = this.#time.now() - Math.max(time, this.table.state(group)?.emptySince ?? Infinity);
    return age >= (retention ?? context.settings.offsetsRetention) && !groups.hasMembers(group);
  }

  /** What earlier sweeps found, if it still holds. Just after a change, a lookup may be answered from a cache. */
  async #knownTopics(): Promise<Map<number, boolean | undefined>> {
    const { store, clock } = this.#parts.context;
    const revision = await store.catalogue.settingsRevision().catch(() => undefined);
    if (revision === undefined || revision !== this.#topics?.revision)
      this.#topics = { revision, since: clock.monotonic(), gone: new Map() };
    for (const [head, isGone] of this.#topics.gone) if (isGone === undefined) this.#topics.gone.delete(head);
    return clock.monotonic() - this.#topics.since > LOOKUP_LIFETIME ? this.#topics.gone : new Map();
  }

  /** `undefined` if that cannot be found out now. */
  #isTopicGone(commit: Commit): Promise<boolean | undefined> {
    return this.#parts.topics.find(commit.topic).then(
      (found) => !isTopicOf(found, commit),
      () => undefined,
    );
  }

  async #each<T>(
    commits: readonly Commit[],
    action: (topics: TopicLookup, commit: Commit) => Promise<T>,
  ): Promise<T[]> {
    const results: T[] = [];
    for (let at = 0; at < commits.length; at += MIRRORS_AT_ONCE) {
      const some = commits.slice(at, at + MIRRORS_AT_ONCE);
      results.push(...(await Promise.all(some.map((commit) => action(this.#parts.topics, commit)))));
      await this.#slicer.spend(some.length * MIRROR_WORK);
    }
    return results;
  }
}
