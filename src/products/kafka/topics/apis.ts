/** The requests about topics, their configs and the cluster. */
import type { Api } from '../api.ts';
import { ALTER_CONFIGS, INCREMENTAL_ALTER_CONFIGS } from './alter-configs.ts';
import { DESCRIBE_ACLS, DESCRIBE_CLIENT_QUOTAS, DESCRIBE_CLUSTER, LIST_PARTITION_REASSIGNMENTS } from './cluster.ts';
import { CREATE_PARTITIONS, CREATE_TOPICS } from './create-topics.ts';
import { DELETE_RECORDS, DELETE_TOPICS } from './delete-topics.ts';
import { DESCRIBE_CONFIGS } from './describe-configs.ts';
import { DESCRIBE_LOG_DIRS } from './describe-log-dirs.ts';
import { METADATA } from './metadata.ts';
import type { TopicParts } from './requests.ts';

export const TOPIC_APIS: readonly Api<TopicParts>[] = [
  METADATA,
  CREATE_TOPICS,
  DELETE_TOPICS,
  CREATE_PARTITIONS,
  DELETE_RECORDS,
  DESCRIBE_CONFIGS,
  ALTER_CONFIGS,
  INCREMENTAL_ALTER_CONFIGS,
  DESCRIBE_CLUSTER,
  LIST_PARTITION_REASSIGNMENTS,
  DESCRIBE_LOG_DIRS,
  DESCRIBE_ACLS,
  DESCRIBE_CLIENT_QUOTAS,
];
