/** The records of the commit log and of its checkpoints: JSON objects whose first member is the format version. */
import { SINGLE_VERSIONS } from '../../../base/format-versions.ts';
import type { Census } from '../groups/membership.ts';

const VERSION = SINGLE_VERSIONS.kafkaCommits;
const MAGIC = '{"kafkaCommits":';

export interface CommitKey {
  readonly group: string;
  /** The stream id of partition 0: the part of the topic's id that stays the same in a restored backup. */
  readonly head: number;
  readonly partition: number;
}

/** What a commit has to do with the consumer offset of the group's name. */
export interface Mirror {
  /** Of the partition; null if it could not be opened. */
  readonly streamId: number | null;
  /** The offset that the group last stored there. */
  readonly mirror: number | null;
  /** Whether the application was ever seen to store an offset under that name. */
  readonly shared: boolean;
}

export interface Commit extends CommitKey, Mirror {
  readonly type: 'commit';
  readonly topic: string;
  /** In decimal digits, because a JSON number cannot hold 64 bits. */
  readonly offset: string;
  readonly leaderEpoch: number;
  readonly metadata: string;
  readonly time: number;
  /** What the client asked for instead of the listener's retention. */
  readonly retention: number | null;
}

export interface GroupState extends Census {
  readonly type: 'group';
  readonly group: string;
  readonly protocolType: string;
  /** Null while it has members. */
  readonly emptySince: number | null;
}

export type Entry = Commit | GroupState | (CommitKey & { readonly type: 'delete' });

/** The log with this id and epoch holds the whole state from the offset `from` on. */
export interface Checkpoint {
  readonly type: 'checkpoint';
  readonly streamId: number;
  readonly epoch: number;
  readonly from: number;
}

type Stored = Entry | Checkpoint;
type Check = (value: unknown) => boolean;

const text: Check = (value) => typeof value === 'string';
const number: Check = (value) => typeof value === 'number';
const numberOrNull: Check = (value) => value === null || number(value);
const KEY: Record<keyof CommitKey, Check> = { group: text, head: number, partition: Number.isInteger };

const FIELDS: Record<Stored['type'], Record<string, Check>> = {
  commit: {
    ...KEY,
    topic: text,
    offset: (value) => typeof value === 'string' && /^-?\d{1,19}$/.test(value),
    leaderEpoch: Number.isInteger,
    metadata: text,
    time: number,
    retention: numberOrNull,
    streamId: numberOrNull,
    mirror: numberOrNull,
    shared: (value) => typeof value === 'boolean',
  },
  delete: KEY,
  group: { group: text, protocolType: text, emptySince: numberOrNull, members: number, sessionTimeout: number },
  checkpoint: { streamId: number, epoch: number, from: number },
};

export function encode(stored: Stored): string {
  return `${MAGIC}${VERSION},${JSON.stringify(stored, ['type', ...Object.keys(FIELDS[stored.type])]).slice(1)}`;
}

/** `undefined` for a record that no listener has written. Throws for one that is malformed or of another version. */
export function decode(value: string): Stored | undefined {
  if (!value.startsWith(MAGIC)) return undefined;
  const stored = JSON.parse(value) as Stored & Record<string, unknown>;
  const { kafkaCommits: version, type } = stored;
  if (version !== VERSION) throw new Error(`a record has format version ${String(version)}, so upgrade millrace`);
  if (!Object.hasOwn(FIELDS, type)) throw new Error('a record has an unknown type');
  for (const name in FIELDS[type]) {
    if (!FIELDS[type][name]?.(stored[name])) throw new Error(`a record has an invalid ${name}`);
  }
  return stored;
}
