/** Kafka's error codes, and which of them an error of the engine becomes. */
import { messageOf } from '../../base/any-error.ts';
import type { ErrorCode } from '../../errors/codes.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { BrokerContext } from './api.ts';

export const CODES = {
  UNKNOWN_SERVER_ERROR: -1,
  NONE: 0,
  OFFSET_OUT_OF_RANGE: 1,
  CORRUPT_MESSAGE: 2,
  UNKNOWN_TOPIC_OR_PARTITION: 3,
  LEADER_NOT_AVAILABLE: 5,
  NOT_LEADER_OR_FOLLOWER: 6,
  REQUEST_TIMED_OUT: 7,
  MESSAGE_TOO_LARGE: 10,
  OFFSET_METADATA_TOO_LARGE: 12,
  COORDINATOR_LOAD_IN_PROGRESS: 14,
  COORDINATOR_NOT_AVAILABLE: 15,
  NOT_COORDINATOR: 16,
  INVALID_TOPIC_EXCEPTION: 17,
  RECORD_LIST_TOO_LARGE: 18,
  INVALID_REQUIRED_ACKS: 21,
  ILLEGAL_GENERATION: 22,
  INCONSISTENT_GROUP_PROTOCOL: 23,
  INVALID_GROUP_ID: 24,
  UNKNOWN_MEMBER_ID: 25,
  INVALID_SESSION_TIMEOUT: 26,
  REBALANCE_IN_PROGRESS: 27,
  INVALID_COMMIT_OFFSET_SIZE: 28,
  INVALID_TIMESTAMP: 32,
  UNSUPPORTED_SASL_MECHANISM: 33,
  ILLEGAL_SASL_STATE: 34,
  UNSUPPORTED_VERSION: 35,
  TOPIC_ALREADY_EXISTS: 36,
  INVALID_PARTITIONS: 37,
  INVALID_REPLICATION_FACTOR: 38,
  INVALID_REPLICA_ASSIGNMENT: 39,
  INVALID_CONFIG: 40,
  INVALID_REQUEST: 42,
  UNSUPPORTED_FOR_MESSAGE_FORMAT: 43,
  POLICY_VIOLATION: 44,
  OUT_OF_ORDER_SEQUENCE_NUMBER: 45,
  DUPLICATE_SEQUENCE_NUMBER: 46,
  INVALID_PRODUCER_EPOCH: 47,
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 53,
  SECURITY_DISABLED: 54,
  KAFKA_STORAGE_ERROR: 56,
  SASL_AUTHENTICATION_FAILED: 58,
  UNKNOWN_PRODUCER_ID: 59,
  NON_EMPTY_GROUP: 68,
  GROUP_ID_NOT_FOUND: 69,
  FETCH_SESSION_ID_NOT_FOUND: 70,
  INVALID_FETCH_SESSION_EPOCH: 71,
  FENCED_LEADER_EPOCH: 74,
  UNKNOWN_LEADER_EPOCH: 75,
  UNSUPPORTED_COMPRESSION_TYPE: 76,
  MEMBER_ID_REQUIRED: 79,
  GROUP_MAX_SIZE_REACHED: 81,
  FENCED_INSTANCE_ID: 82,
  GROUP_SUBSCRIBED_TO_TOPIC: 86,
  INVALID_RECORD: 87,
  UNKNOWN_TOPIC_ID: 100,
  FETCH_SESSION_TOPIC_ID_ERROR: 106,
  MISMATCHED_ENDPOINT_TYPE: 114,
  UNSUPPORTED_ENDPOINT_TYPE: 115,
} as const;

export type CodeName = keyof typeof CODES;

/** A refusal that the client gets as an error code in its response. */
export class KafkaError extends Error {
  readonly code: number;

  constructor(name: CodeName, message: string = name) {
    super(message);
    this.code = CODES[name];
  }
}

export interface Failure {
  readonly errorCode: number;
  readonly errorMessage: string;
}

const ENGINE_CODES: Partial<Record<ErrorCode, CodeName>> = {
  ERR_MILLRACE_STREAM_NOT_FOUND: 'UNKNOWN_TOPIC_OR_PARTITION',
  ERR_MILLRACE_OFFSET_OUT_OF_RANGE: 'OFFSET_OUT_OF_RANGE',
  ERR_MILLRACE_RECORD_TOO_LARGE: 'MESSAGE_TOO_LARGE',
  ERR_MILLRACE_BATCH_TOO_LARGE: 'RECORD_LIST_TOO_LARGE',
  ERR_MILLRACE_TOO_MANY_STREAMS: 'POLICY_VIOLATION',
  ERR_MILLRACE_CLOSED: 'NOT_LEADER_OR_FOLLOWER',
  ERR_MILLRACE_ABORTED: 'REQUEST_TIMED_OUT',
};

/** The fields of a response for any exception. One that no client has caused also goes to `onError`. */
export function failureOf(error: unknown, { settings }: Pick<BrokerContext, 'settings'>): Failure {
  const errorMessage = messageOf(error);
  if (error instanceof KafkaError) return { errorCode: error.code, errorMessage };
  if (isMillraceError(error, 'ERR_MILLRACE_INVALID_ARGUMENT') && error.details['reason'] === 'timestamp') {
    return { errorCode: CODES.INVALID_TIMESTAMP, errorMessage };
  }
  const known = isMillraceError(error) ? ENGINE_CODES[error.code] : undefined;
  if (known === undefined) settings.onError(error);
  const other = isMillraceError(error) ? 'KAFKA_STORAGE_ERROR' : 'UNKNOWN_SERVER_ERROR';
  return { errorCode: CODES[known ?? other], errorMessage };
}
