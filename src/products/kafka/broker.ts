/** The parts of a broker and the table of its APIs. On a shared store, each term of the lease has its own parts. */
import { Turns } from '../../base/turns.ts';
import type { Api, BrokerContext } from './api.ts';
import { Commits } from './commits/commits.ts';
import { OFFSET_COMMIT } from './commits/offset-commit.ts';
import { OFFSET_DELETE } from './commits/offset-delete.ts';
import { OFFSET_FETCH } from './commits/offset-fetch.ts';
import { FETCH, Fetcher } from './fetch/fetcher.ts';
import { LIST_OFFSETS } from './fetch/list-offsets.ts';
import { OFFSET_FOR_LEADER_EPOCH } from './fetch/offset-for-leader-epoch.ts';
import { GROUP_APIS } from './groups/apis.ts';
import { GroupCoordinator } from './groups/coordinator.ts';
import { BatchAppender } from './produce/batch-appender.ts';
import { DESCRIBE_PRODUCERS } from './produce/describe-producers.ts';
import { INIT_PRODUCER_ID } from './produce/init-producer-id.ts';
import { PRODUCE } from './produce/produce.ts';
import { TOPIC_APIS } from './topics/apis.ts';
import { Topics } from './topics/topics.ts';

export interface Broker {
  readonly context: BrokerContext;
  readonly topics: Topics;
  readonly appender: BatchAppender;
  readonly fetcher: Fetcher;
  readonly groups: GroupCoordinator;
  readonly commits: Commits;
  readonly longRequests: Turns;
  /** Called when no request runs any more, or the grace period has passed. The store may be closed already. */
  close(): Promise<void>;
}

export const BROKER_APIS: readonly Api<Broker>[] = [
  ...TOPIC_APIS,
  PRODUCE,
  INIT_PRODUCER_ID,
  DESCRIBE_PRODUCERS,
  FETCH,
  LIST_OFFSETS,
  OFFSET_FOR_LEADER_EPOCH,
  ...GROUP_APIS,
  OFFSET_COMMIT,
  OFFSET_FETCH,
  OFFSET_DELETE,
];

export async function openBroker(context: BrokerContext): Promise<Broker> {
  const topics = new Topics(context);
  const groups = new GroupCoordinator(context);
  const commits = await Commits.open({ context, topics, groups });
  return {
    context,
    topics,
    appender: new BatchAppender(context),
    fetcher: new Fetcher(context, topics),
    groups,
    commits,
    longRequests: new Turns(),
    close: async () => {
      await commits.close();
      groups.close();
      topics.close();
    },
  };
}
