/** How many clients may be reading for a group, and the longest that one goes on without a coordinator. */
export interface Census {
  readonly members: number;
  readonly sessionTimeout: number;
}

/** What the commits need to know of the groups' members. */
export interface Membership {
  /** Called when the number of a group's members changes. */
  onOccupancy: (groupId: string, hasMembers: boolean) => void;
  /** Throws a `KafkaError` unless this client may commit for the group now. Counts as a heartbeat. */
  checkCommit(groupId: string, generationId: number, memberId: string, groupInstanceId: string | null): void;
  hasMembers(groupId: string): boolean;
  census(groupId: string): Census;
  /** Holds the group's first rebalance while the last listener's members may still be reading. */
  expect(groupId: string, census: Census): void;
  /** Of the current or the last members; `undefined` if none are remembered. */
  protocolType(groupId: string): string | undefined;
  /** False without members. True for every topic while the members' subscriptions are unknown. */
  isSubscribed(groupId: string, topic: string): boolean;
}
