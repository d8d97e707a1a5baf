import { type Api, defineApi } from '../api.ts';
import { CODES } from '../errors.ts';
import { array, bool, bytes, int16, int32, since, string, struct } from '../wire/schema.ts';
import { awaitReply } from './await-reply.ts';
import type { GroupCoordinator } from './coordinator.ts';
import type { Join, Joined } from './messages.ts';

const REQUEST = struct({
  groupId: string,
  sessionTimeoutMs: int32,
  rebalanceTimeoutMs: since(1, int32),
  memberId: string,
  groupInstanceId: since(5, string.orNull),
  protocolType: string,
  protocols: array(struct({ name: string, metadata: bytes })),
  reason: since(8, string.orNull),
});

const RESPONSE = struct({
  throttleTimeMs: since(2, int32),
  errorCode: int16,
  generationId: int32,
  protocolType: since(7, string.orNull),
  protocolName: string.orNull,
  leader: string,
  skipAssignment: since(9, bool),
  memberId: string,
  members: array(struct({ memberId: string, groupInstanceId: since(5, string.orNull), metadata: bytes })),
});

export const JOIN_GROUP: Api<{ readonly groups: GroupCoordinator }> = defineApi({
  key: 11,
  name: 'JoinGroup',
  versions: [0, 9],
  flexibleFrom: 6,
  request: REQUEST,
  response: RESPONSE,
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
