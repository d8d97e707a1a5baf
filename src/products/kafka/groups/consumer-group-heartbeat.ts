/**
 * Refuses the consumer protocol of KIP-848, as Kafka does where it is switched off. The request is advertised all the
 * same, because librdkafka would otherwise wait forever without reporting an error.
 */
import { type Api, defineApi } from '../api.ts';
import { CODES } from '../errors.ts';
import { int16, int32, int8, string, struct, type Type } from '../wire/schema.ts';

const UNREAD: Type<undefined> = { read: () => undefined, write: () => undefined, fallback: undefined };
const NULL_STRUCT = -1;

const RESPONSE = struct({
  throttleTimeMs: int32,
  errorCode: int16,
  errorMessage: string.orNull,
  memberId: string.orNull,
  memberEpoch: int32,
  heartbeatIntervalMs: int32,
  assignment: int8,
});

export const CONSUMER_GROUP_HEARTBEAT: Api<unknown> = defineApi({
  key: 68,
  name: 'ConsumerGroupHeartbeat',
  versions: [0, 1],
  flexibleFrom: 0,
  request: UNREAD,
  response: RESPONSE,
  handle: () => ({
    errorCode: CODES.UNSUPPORTED_VERSION,
    errorMessage: 'millrace does not support the consumer protocol of KIP-848: set group.protocol=classic',
    assignment: NULL_STRUCT,
  }),
});
