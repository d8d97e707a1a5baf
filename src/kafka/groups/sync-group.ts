import { type Api, defineApi } from '../api.ts';
import { CODES } from '../errors.ts';
import { array, bytes, int16, int32, since, string, struct } from '../wire/schema.ts';
import { awaitReply } from './await-reply.ts';
import type { GroupCoordinator } from './coordinator.ts';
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

export const SYNC_GROUP: Api<{ readonly groups: GroupCoordinator }> = defineApi({
  key: 14,
  name: 'SyncGroup',
  versions: [0, 5],
  flexibleFrom: 4,
  request: REQUEST,
  response: RESPONSE,
  handle: (request, { version, peer }, { groups }) => {
    if (version >= 5 && (request.protocolType === null || request.protocolName === null)) {
      return { errorCode: CODES.INCONSISTENT_GROUP_PROTOCOL };
    }
    return awaitReply<Synced>(peer, { errorCode: CODES.NOT_COORDINATOR }, (reply) => groups.sync(request, reply));
  },
});
