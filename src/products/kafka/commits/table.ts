/** The durable commits in memory: what a replay of the log gives. */
import type { ExternalPosition, PositionSource } from '../../../internal.ts';
import type { Commit, CommitKey, Entry, GroupState } from './format.ts';

export const ENTRY_BYTES = 512;

interface Group {
  state: GroupState;
  readonly commits: Map<string, Commit>;
}

export class CommitTable implements PositionSource {
  readonly #groups = new Map<string, Group>();
  readonly #byStream = new Map<number, Set<Commit>>();
  #bytes = 0;

  /** By `bytesOf`. */
  get bytes(): number {
    return this.#bytes;
  }

  groups(): Iterable<string> {
    return this.#groups.keys();
  }

  /** A group exists for as long as it has commits. */
  state(group: string): GroupState | undefined {
    return this.#groups.get(group)?.state;
  }

  commits(group: string): Iterable<Commit> {
    return this.#groups.get(group)?.commits.values() ?? [];
  }

  get(key: CommitKey): Commit | undefined {
    return this.#groups.get(key.group)?.commits.get(partitionKey(key));
  }

  *snapshot(): Generator<Entry> {
    for (const { commits, state } of this.#groups.values()) {
      yield* commits.values();
      yield state;
    }
  }

  streamIds(): Iterable<number> {
    return this.#byStream.keys();
  }

  positions(streamId: number): ExternalPosition[] {
    return [...(this.#byStream.get(streamId) ?? [])]
      .map(({ group, offset, mirror }) => ({ reference: group, offset: Number(offset) - 1, mirror }))
      .filter(({ offset }) => offset >= -1);
  }

  apply(entry: Entry): void {
    const group = this.#groups.get(entry.group) ?? this.#create(entry.group);
    if (entry.type === 'group') {
      this.#bytes += bytesOf(entry) - bytesOf(group.state);
      group.state = entry;
    } else {
      const key = partitionKey(entry);
      const previous = group.commits.get(key);
      if (previous !== undefined) this.#count(previous, -1);
      if (entry.type === 'delete') group.commits.delete(key);
      else {
        group.commits.set(key, entry);
        this.#count(entry, 1);
      }
    }
    if (group.commits.size > 0) return;
    this.#groups.delete(entry.group);
    this.#bytes -= bytesOf(group.state);
  }

  /** Until its state follows, a group counts as occupied, so a crash in between cannot make it expire early. */
  #create(name: string): Group {
    const group: Group = {
      state: { type: 'group', group: name, protocolType: '', emptySince: null, members: 0, sessionTimeout: 0 },
      commits: new Map(),
    };
    this.#groups.set(name, group);
    this.#bytes += bytesOf(group.state);
    return group;
  }

  #count(commit: Commit, sign: 1 | -1): void {
    this.#bytes += sign * bytesOf(commit);
    if (commit.streamId === null) return;
    const commits = this.#byStream.get(commit.streamId) ?? new Set();
    if (sign > 0) commits.add(commit);
    else commits.delete(commit);
    if (commits.size > 0) this.#byStream.set(commit.streamId, commits);
    else this.#byStream.delete(commit.streamId);
  }
}

export function partitionKey({ head, partition }: CommitKey): string {
  return `${head}:${partition}`;
}

/** An estimate of the memory that an entry takes. */
export function bytesOf(entry: Entry | undefined): number {
  if (entry === undefined) return 0;
  let characters = entry.group.length;
  if (entry.type === 'commit') characters += entry.topic.length + entry.metadata.length;
  if (entry.type === 'group') characters += entry.protocolType.length;
  return ENTRY_BYTES + 2 * characters;
}
