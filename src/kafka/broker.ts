/** The parts of a broker and the table of its APIs. On a shared store, each term of the lease has its own parts. */
import type { Api, BrokerContext } from './api.ts';
import { GroupCoordinator } from './groups/coordinator.ts';
import { FIND_COORDINATOR } from './groups/find-coordinator.ts';
import { HEARTBEAT } from './groups/heartbeat.ts';
import { JOIN_GROUP } from './groups/join-group.ts';
import { LEAVE_GROUP } from './groups/leave-group.ts';
import { SYNC_GROUP } from './groups/sync-group.ts';
import { TOPIC_APIS } from './topics/apis.ts';
import { Topics } from './topics/topics.ts';

export interface Broker {
  readonly context: BrokerContext;
  readonly topics: Topics;
  readonly groups: GroupCoordinator;
  /** Called when no request runs any more, or the grace period has passed. The store may be closed already. */
  close(): Promise<void>;
}

export const BROKER_APIS: readonly Api<Broker>[] = [
  ...TOPIC_APIS,
  FIND_COORDINATOR,
  JOIN_GROUP,
  SYNC_GROUP,
  HEARTBEAT,
  LEAVE_GROUP,
];

export async function openBroker(context: BrokerContext): Promise<Broker> {
  const topics = new Topics(context);
  const groups = new GroupCoordinator(context);
  return {
    context,
    topics,
    groups,
    close: async () => {
      groups.close();
      topics.close();
    },
  };
}
