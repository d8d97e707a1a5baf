/** The requests about groups. Those that a member sends are defined here. */
import { type Api, defineApi, type Peer } from '../api.ts';
import { CODES } from '../errors.ts';
import { array, between, bool, bytes, int16, int32, int8, since, string, struct, type Type } from '../wire/schema.ts';
import { DELETE_GROUPS, DESCRIBE_GROUPS, type GroupParts, LIST_GROUPS } from './administration.ts';
import { FIND_COORDINATOR } from './find-coordinator.ts';
import type { Join, Joined, Reply, Synced } from './messages.ts';

const JOIN_GROUP: Api<GroupParts> = defineApi({
  key: 11,
  name: 'JoinGroup',
  versions: [0, 9],
  flexibleFrom: 6,
  request: struct({
    groupId: string,
    sessionTimeoutMs: int32,
    rebalanceTimeoutMs: since(1, int32),
    memberId: string,
    groupInstanceId: since(5, string.orNull),
    protocolType: string,
    protocols: array(struct({ name: string, metadata: bytes })),
    reason: since(8, string.orNull),
  }),
  response: struct({
    throttleTimeMs: since(2, int32),
    errorCode: int16,
    generationId: int32,
    protocolType: since(7, string.orNull),
    protocolName: string.orNull,
    leader: string,
    skipAssignment: since(9, bool),
    memberId: string,
    members: array(struct({ memberId: string, groupInstanceId: since(5, string.orNull), metadata: bytes })),
  }),
  handle: async (request, { version, clientId, peer }, { groups }) => {
    const join: Join = {
      ...request,
      rebalanceTimeoutMs: version === 0 ? request.sessionTimeoutMs : request.rebalanceTimeoutMs,
      clientId,
      clientHost: `/${peer.host}`,
      asksForId: version >= 4,
      canSkipAssignment: version >= 9,
    };
    const onEnding = { errorCode: CODES.NOT_COORDINATOR, memberId: request.memberId };
    const joined = await awaitReply<Joined>(peer, onEnding, (reply) => groups.join(join, reply));
    return { generationId: -1, protocolName: version >= 7 ? null : '', ...joined };
  },
});

const SYNC_GROUP: Api<GroupParts> = defineApi({
  key: 14,
  name: 'SyncGroup',
  versions: [0, 5],
  flexibleFrom: 4,
  request: struct({
    groupId: string,
    generationId: int32,
    memberId: string,
    groupInstanceId: since(3, string.orNull),
    protocolType: since(5, string.orNull),
    protocolName: since(5, string.orNull),
    assignments: array(struct({ memberId: string, assignment: bytes })),
  }),
  response: struct({
    throttleTimeMs: since(1, int32),
    errorCode: int16,
    protocolType: since(5, string.orNull),
    protocolName: since(5, string.orNull),
    assignment: bytes,
  }),
  handle: async (request, { version, peer }, { groups, commits }) => {
    if (version >= 5 && (request.protocolType === null || request.protocolName === null)) {
      return { errorCode: CODES.INCONSISTENT_GROUP_PROTOCOL };
    }
    const onEnding = { errorCode: CODES.NOT_COORDINATOR };
    const synced = await awaitReply<Synced>(peer, onEnding, (reply) => groups.sync(request, reply));
    // A partition's new owner fetches its position next, and must not miss the former owner's last commit.
    await commits.answered(request.groupId);
    return synced;
  },
});

const HEARTBEAT: Api<GroupParts> = defineApi({
  key: 12,
  name: 'Heartbeat',
  versions: [0, 4],
  flexibleFrom: 4,
  request: struct({ groupId: string, generationId: int32, memberId: string, groupInstanceId: since(3, string.orNull) }),
  response: struct({ throttleTimeMs: since(1, int32), errorCode: int16 }),
  handle: (request, _call, { groups }) => ({ errorCode: CODES[groups.heartbeat(request)] }),
});

const IDENTITY = { memberId: string, groupInstanceId: string.orNull };

const LEAVE_GROUP: Api<GroupParts> = defineApi({
  key: 13,
  name: 'LeaveGroup',
  versions: [0, 5],
  flexibleFrom: 4,
  request: struct({
    groupId: string,
    memberId: between(0, 2, string),
    members: since(3, array(struct({ ...IDENTITY, reason: since(5, string.orNull) }))),
  }),
  response: struct({
    throttleTimeMs: since(1, int32),
    errorCode: int16,
    members: since(3, array(struct({ ...IDENTITY, errorCode: int16 }))),
  }),
  handle: ({ groupId, memberId, members }, { version }, { groups }) => {
    if (groupId === '') return { errorCode: CODES.INVALID_GROUP_ID };
    if (version < 3) return { errorCode: CODES[groups.leave(groupId, { memberId, groupInstanceId: null })] };
    return { members: members.map((member) => ({ ...member, errorCode: CODES[groups.leave(groupId, member)] })) };
  },
});

const UNREAD: Type<undefined> = { read: () => undefined, write: () => undefined, fallback: undefined };
const NULL_STRUCT = -1;

/**
 * Refuses the consumer protocol of KIP-848, as Kafka does where it is switched off. The request is advertised all the
 * same, because librdkafka would otherwise wait forever without reporting an error.
 */
const CONSUMER_GROUP_HEARTBEAT: Api<unknown> = defineApi({
  key: 68,
  name: 'ConsumerGroupHeartbeat',
  versions: [0, 1],
  flexibleFrom: 0,
  request: UNREAD,
  response: struct({
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: string.orNull,
    memberId: string.orNull,
    memberEpoch: int32,
    heartbeatIntervalMs: int32,
    assignment: int8,
  }),
  handle: () => ({
    errorCode: CODES.UNSUPPORTED_VERSION,
    errorMessage: 'millrace does not support the consumer protocol of KIP-848: set group.protocol=classic',
    assignment: NULL_STRUCT,
  }),
});

export const GROUP_APIS: readonly Api<GroupParts>[] = [
  FIND_COORDINATOR,
  JOIN_GROUP,
  SYNC_GROUP,
  HEARTBEAT,
  LEAVE_GROUP,
  LIST_GROUPS,
  DESCRIBE_GROUPS,
  DELETE_GROUPS,
  CONSUMER_GROUP_HEARTBEAT,
];

/**
 * Waits for the coordinator's reply, or gives `onEnding` when the connection ends. The coordinator is not told:
 * membership depends on sessions, not on connections.
 */
function awaitReply<Answer>({ ending }: Peer, onEnding: Answer, ask: (reply: Reply<Answer>) => void): Promise<Answer> {
  const { answer, reply } = replyUntil(ending, onEnding);
  if (ending.aborted) reply(onEnding);
  else ask(reply);
  return answer;
}

/** Has no access to the request, whose memory a waiting reply would otherwise keep. */
function replyUntil<Answer>(ending: AbortSignal, onEnding: Answer): { answer: Promise<Answer>; reply: Reply<Answer> } {
  const { promise: answer, resolve } = Promise.withResolvers<Answer>();
  const end = (): void => reply(onEnding);
  const reply: Reply<Answer> = (given) => {
    ending.removeEventListener('abort', end);
    resolve(given);
  };
  ending.addEventListener('abort', end);
  return { answer, reply };
}
