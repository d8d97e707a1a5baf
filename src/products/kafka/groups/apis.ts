import type { Api } from '../api.ts';
import { DELETE_GROUPS, DESCRIBE_GROUPS, type GroupParts, LIST_GROUPS } from './administration.ts';
import { CONSUMER_GROUP_HEARTBEAT } from './consumer-group-heartbeat.ts';
import { FIND_COORDINATOR } from './find-coordinator.ts';
import { HEARTBEAT } from './heartbeat.ts';
import { JOIN_GROUP } from './join-group.ts';
import { LEAVE_GROUP } from './leave-group.ts';
import { SYNC_GROUP } from './sync-group.ts';

export const GROUP_APIS: readonly Api<GroupParts>[] = [
  FIND_COORDINATOR,
  JOIN_GROUP,
  SYNC_GROUP,
  HEARTBEAT,
  LEAVE_GROUP,
  LIST_GROUPS,
  DESCRIBE_GROUPS,
  DELETE_GROUPS,
  CONSUMER_GROUP_HEARTBEAT,
];
