import { type Api, defineApi } from '../api.ts';
import { CODES } from '../errors.ts';
import { int16, int32, since, string, struct } from '../wire/schema.ts';
import type { GroupCoordinator } from './coordinator.ts';

export const HEARTBEAT: Api<{ readonly groups: GroupCoordinator }> = defineApi({
  key: 12,
  name: 'Heartbeat',
  versions: [0, 4],
  flexibleFrom: 4,
  request: struct({ groupId: string, generationId: int32, memberId: string, groupInstanceId: since(3, string.orNull) }),
  response: struct({ throttleTimeMs: since(1, int32), errorCode: int16 }),
  handle: (request, _call, { groups }) => ({ errorCode: CODES[groups.heartbeat(request)] }),
});
