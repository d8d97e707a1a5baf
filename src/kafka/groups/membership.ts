/** What the commits need to know of the groups' members. */
export interface Membership {
  /** Called when a group gets its first member, and when it loses its last. */
  onOccupancy: (groupId: string, hasMembers: boolean) => void;
  /** Throws a `KafkaError` unless this client may commit for the group now. Counts as a heartbeat. */
  checkCommit(groupId: string, generationId: number, memberId: string, groupInstanceId: string | null): void;
  hasMembers(groupId: string): boolean;
  /** Of the current or the last members; `undefined` if none are remembered. */
  protocolType(groupId: string): string | undefined;
  /** False without members. True for every topic while the members' subscriptions are unknown. */
  isSubscribed(groupId: string, topic: string): boolean;
}
