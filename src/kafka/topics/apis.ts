/** The requests about topics, their configs and the cluster. */
import type { Api } from '../api.ts';
import { DESCRIBE_CLUSTER, LIST_PARTITION_REASSIGNMENTS } from './cluster.ts';
import { CREATE_TOPICS } from './create-topics.ts';
import { METADATA } from './metadata.ts';
import type { TopicParts } from './requests.ts';

export const TOPIC_APIS: readonly Api<TopicParts>[] = [
  METADATA,
  CREATE_TOPICS,
  DESCRIBE_CLUSTER,
  LIST_PARTITION_REASSIGNMENTS,
];
