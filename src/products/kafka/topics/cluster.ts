/**
 * DescribeCluster and ListPartitionReassignments, for a cluster of one broker. DescribeAcls and DescribeClientQuotas,
 * answered as by a Kafka broker that has no authorizer and no quotas.
 */
import { flat } from '../../../base/write-text.ts';
import { type Api, type BrokerContext, defineApi, NODE_ID } from '../api.ts';
import { CODES } from '../errors.ts';
import { array, bool, int16, int32, int8, since, string, struct } from '../wire/schema.ts';
import type { TopicParts } from './requests.ts';

const STATUS = { throttleTimeMs: int32, errorCode: int16, errorMessage: string.orNull } as const;
const ENDPOINT_TYPES = { broker: 1, controller: 2 } as const;
const ACL = {
  read: 3,
  write: 4,
  create: 5,
  delete: 6,
  alter: 7,
  describe: 8,
  clusterAction: 9,
  describeConfigs: 10,
  alterConfigs: 11,
  idempotentWrite: 12,
} as const;
const COMMON = [ACL.create, ACL.alter, ACL.describe, ACL.describeConfigs, ACL.alterConfigs];
const OPERATIONS = {
  cluster: [...COMMON, ACL.clusterAction, ACL.idempotentWrite],
  topic: [...COMMON, ACL.read, ACL.write, ACL.delete],
};

/** A bit for each operation on the resource: without ACLs, all are allowed. */
export function authorizedOperations(resource: 'cluster' | 'topic', isAsked: boolean): number {
  return isAsked ? OPERATIONS[resource].reduce((bits: number, operation) => bits | (1 << operation), 0) : -(2 ** 31);
}

export function clusterIdOf({ store }: BrokerContext): string {
  return Buffer.from(flat(store.id), 'hex').toString('base64url');
}

export const DESCRIBE_CLUSTER: Api<TopicParts> = defineApi({
  key: 60,
  name: 'DescribeCluster',
  versions: [0, 1],
  flexibleFrom: 0,
  request: struct({ includeClusterAuthorizedOperations: bool, endpointType: since(1, int8, ENDPOINT_TYPES.broker) }),
  response: struct({
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: string.orNull,
    endpointType: since(1, int8, ENDPOINT_TYPES.broker),
    clusterId: string,
    controllerId: since(0, int32, -1),
    brokers: array(struct({ brokerId: int32, host: string, port: int32, rack: string.orNull })),
    clusterAuthorizedOperations: since(0, int32, authorizedOperations('cluster', false)),
  }),
  handle({ endpointType, includeClusterAuthorizedOperations }, { peer }, { context }: TopicParts) {
    if (endpointType !== ENDPOINT_TYPES.broker) {
      const isKnown = endpointType === ENDPOINT_TYPES.controller;
      const errorCode = isKnown ? CODES.MISMATCHED_ENDPOINT_TYPE : CODES.UNSUPPORTED_ENDPOINT_TYPE;
      return { errorCode, errorMessage: `this endpoint is a broker, not of type ${endpointType}` };
    }
    return {
      clusterId: clusterIdOf(context),
      controllerId: NODE_ID,
      brokers: [{ brokerId: NODE_ID, ...peer.advertised }],
      clusterAuthorizedOperations: authorizedOperations('cluster', includeClusterAuthorizedOperations),
    };
  },
});

/** `kafka-topics.sh --describe` asks. With one broker, no partition is ever being moved. */
export const LIST_PARTITION_REASSIGNMENTS: Api<TopicParts> = defineApi({
  key: 46,
  name: 'ListPartitionReassignments',
  versions: [0, 0],
  flexibleFrom: 0,
  request: struct({ timeoutMs: int32, topics: array(struct({ name: string, partitionIndexes: array(int32) })).orNull }),
  response: struct({ throttleTimeMs: int32, errorCode: int16, errorMessage: string.orNull, topics: array(struct({})) }),
  handle: () => ({ topics: [] }),
});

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
