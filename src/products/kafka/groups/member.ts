/** What is kept of a member's latest join. */
import type { Random } from '../../../base/random.ts';
import { flat } from '../../../base/write-text.ts';
import { ELEMENTS_MAX, ProtocolViolation, WireReader } from '../wire/reader.ts';
import { array, int16, string, struct } from '../wire/schema.ts';
import type { Identity, Join } from './messages.ts';

/** How every version begins. */
const SUBSCRIPTION = struct({ version: int16, topics: array(string) });
/** About what the objects of one protocol take beside its name and metadata. */
const PROTOCOL_OVERHEAD_BYTES = 256;
/** The whole id must fit a string of the protocol. */
const ID_PREFIX_BYTES_MAX = 1_024;

export interface Member extends Identity {
  readonly clientId: string;
  readonly clientHost: string;
  readonly sessionTimeout: number;
  readonly rebalanceTimeout: number;
  /** The metadata for each protocol, in the order of preference. */
  readonly protocols: ReadonlyMap<string, Uint8Array>;
  /** What it takes of the budget, without its assignment. */
  readonly bytes: number;
}

/** Copies the metadata, which is a view of the request. */
export function memberOf(join: Join, { memberId, groupInstanceId }: Identity): Member {
  const protocols = new Map<string, Uint8Array>();
  let bytes = textBytes(join.groupId, join.protocolType, join.clientId, memberId, groupInstanceId ?? '');
  for (const { name, metadata } of join.protocols) {
    if (protocols.has(name)) continue;
    protocols.set(name, new Uint8Array(metadata));
    bytes += textBytes(name) + metadata.length + PROTOCOL_OVERHEAD_BYTES;
  }
  return {
    memberId,
    groupInstanceId,
    clientId: join.clientId,
    clientHost: join.clientHost,
    sessionTimeout: join.sessionTimeoutMs,
    rebalanceTimeout: join.rebalanceTimeoutMs,
    protocols,
    bytes,
  };
}

export function textBytes(...texts: readonly string[]): number {
  return texts.reduce((sum, text) => sum + Buffer.byteLength(flat(text)), 0);
}

export function haveSameProtocols(one: Member, other: Member): boolean {
  const others = [...other.protocols];
  return (
    one.protocols.size === others.length &&
    [...one.protocols].every(([name, metadata], index) => {
      const entry = others[index];
      return entry?.[0] === name && Buffer.compare(entry[1], metadata) === 0;
    })
  );
}

/** Begins with the instance id or the client id, because assignors sort the members by their ids. */
export function newMemberId(join: Join, random: Random): string {
  const prefix = Buffer.from(flat(join.groupInstanceId ?? join.clientId)).toString('utf8', 0, ID_PREFIX_BYTES_MAX);
  const digits = Buffer.from(random.bytes(16)).toString('hex');
  return `${prefix}-${digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')}`;
}

/**
 * Reads the topics from the metadata of consumers. Apart from this, metadata is opaque to the broker. `undefined` if a
 * subscription cannot be read, or there are too many topics to keep.
 */
export function subscribedTopics(members: Iterable<Member>, protocol: string): ReadonlySet<string> | undefined {
  const topics = new Set<string>();
  try {
    for (const member of members) {
      const reader = new WireReader(Buffer.from(member.protocols.get(protocol) ?? []));
      for (const topic of SUBSCRIPTION.read(reader).topics) topics.add(topic);
      if (topics.size > ELEMENTS_MAX) return undefined;
    }
  } catch (error) {
    if (error instanceof ProtocolViolation) return undefined;
    throw error;
  }
  return topics;
}
