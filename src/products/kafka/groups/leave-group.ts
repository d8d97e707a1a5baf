import { type Api, defineApi } from '../api.ts';
import { CODES } from '../errors.ts';
import { array, between, int16, int32, since, string, struct } from '../wire/schema.ts';
import type { GroupCoordinator } from './coordinator.ts';

const IDENTITY = { memberId: string, groupInstanceId: string.orNull };

const REQUEST = struct({
  groupId: string,
  memberId: between(0, 2, string),
  members: since(3, array(struct({ ...IDENTITY, reason: since(5, string.orNull) }))),
});

const RESPONSE = struct({
  throttleTimeMs: since(1, int32),
  errorCode: int16,
  members: since(3, array(struct({ ...IDENTITY, errorCode: int16 }))),
});

export const LEAVE_GROUP: Api<{ readonly groups: GroupCoordinator }> = defineApi({
  key: 13,
  name: 'LeaveGroup',
  versions: [0, 5],
  flexibleFrom: 4,
  request: REQUEST,
  response: RESPONSE,
  handle: ({ groupId, memberId, members }, { version }, { groups }) => {
    if (groupId === '') return { errorCode: CODES.INVALID_GROUP_ID };
    if (version < 3) return { errorCode: CODES[groups.leave(groupId, { memberId, groupInstanceId: null })] };
    return { members: members.map((member) => ({ ...member, errorCode: CODES[groups.leave(groupId, member)] })) };
  },
});
