import { type Api, defineApi } from '../api.ts';
import { CODES } from '../errors.ts';
import { array, bytes, int16, int32, since, string, struct } from '../wire/schema.ts';
import type { GroupParts } from './administration.ts';
import { awaitReply } from './await-reply.ts';
import type { Synced } from './messages.ts';

const REQUEST = struct({
  groupId: string,
  generationId: int32,
  memberId: string,
  groupInstanceId: since(3, string.orNull),
  protocolType: since(5, string.orNull),
  protocolName: since(5, string.orNull),
  assignments: array(struct({ memberId: string, assignment: bytes })),
});

const RESPONSE = struct({
  throttleTimeMs: since(1, int32),
  errorCode: int16,
  protocolType: since(5, string.orNull),
  protocolName: since(5, string.orNull),
  assignment: bytes,
});

export const SYNC_GROUP: Api<GroupParts> = defineApi({
  key: 14,
  name: 'SyncGroup',
  versions: [0, 5],
  flexibleFrom: 4,
  request: REQUEST,
  response: RESPONSE,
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
