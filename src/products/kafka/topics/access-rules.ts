/** DescribeAcls and DescribeClientQuotas, answered as by a Kafka broker that has no authorizer and no quotas. */
import { type Api, defineApi } from '../api.ts';
import { CODES } from '../errors.ts';
import { array, bool, int8, int16, int32, since, string, struct } from '../wire/schema.ts';

const STATUS = { throttleTimeMs: int32, errorCode: int16, errorMessage: string.orNull } as const;

export const DESCRIBE_ACLS: Api<unknown> = defineApi({
  key: 29,
  name: 'DescribeAcls',
  versions: [0, 3],
  flexibleFrom: 2,
  request: struct({
    resourceTypeFilter: int8,
    resourceNameFilter: string.orNull,
    patternTypeFilter: since(1, int8),
    principalFilter: string.orNull,
    hostFilter: string.orNull,
    operation: int8,
    permissionType: int8,
  }),
  response: struct({ ...STATUS, resources: array(struct({})) }),
  handle: () => ({ errorCode: CODES.SECURITY_DISABLED, errorMessage: 'No Authorizer is configured on the broker' }),
});

export const DESCRIBE_CLIENT_QUOTAS: Api<unknown> = defineApi({
  key: 48,
  name: 'DescribeClientQuotas',
  versions: [0, 1],
  flexibleFrom: 1,
  request: struct({
    components: array(struct({ entityType: string, matchType: int8, match: string.orNull })),
    strict: bool,
  }),
  response: struct({ ...STATUS, entries: array(struct({})) }),
  handle: () => ({ entries: [] }),
});
