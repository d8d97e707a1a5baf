/** All groups. Membership is in memory only: after a restart, members find themselves unknown and join again. */
import { type CodeName, CODES, KafkaError } from '../errors.ts';
import { Budget } from './budget.ts';
import { Deadlines } from './deadlines.ts';
import { FormerMembers } from './former-members.ts';
import { Group, type GroupContext } from './group.ts';
import type { Census, Membership } from './membership.ts';
import type {
  GroupDescription,
  GroupOverview,
  Heartbeat,
  Identity,
  Join,
  Joined,
  Reply,
  Sync,
  Synced,
} from './messages.ts';

const SESSION_TIMEOUT_MAX = 1_800_000;
/** How long a group is remembered after its last member. Its commits have their own retention. */
export const VACANT_RETENTION = 600_000;
export const VACANT_GROUPS_MAX = 1_000;

export class GroupCoordinator implements Membership {
  onOccupancy: Membership['onOccupancy'] = () => undefined;
  readonly #context: GroupContext;
  readonly #budget: Budget;
  readonly #groups = new Map<string, Group>();
  /** As `onOccupancy` was last told. */
  readonly #occupied = new Map<string, number>();
  readonly #former: FormerMembers;
  readonly #vacant: Deadlines<string>;
  #closed = false;

  constructor(context: GroupContext, budget: Budget = new Budget(context.settings.maxMembers)) {
    this.#context = context;
    this.#budget = budget;
    this.#former = new FormerMembers(context.timers, (groupId) => this.#groups.get(groupId)?.hold(false));
    this.#vacant = new Deadlines(context.timers);
  }

  join(join: Join, reply: Reply<Joined>): void {
    const { groupId, memberId } = join;
    const refusal = this.#checkId(groupId) ?? this.#checkSessionTimeout(join.sessionTimeoutMs);
    if (refusal !== undefined) {
      reply({ errorCode: CODES[refusal], memberId });
      return;
    }
    this.#hear(groupId, join);
    const known = this.#groups.get(groupId);
    if (known === undefined && memberId !== '') {
      reply({ errorCode: CODES.UNKNOWN_MEMBER_ID, memberId });
      return;
    }
    const group = known ?? new Group(groupId, this.#context, this.#budget, (changed) => this.#review(changed));
    if (known === undefined) group.hold(this.#former.of(groupId) !== undefined);
    group.join(join, reply);
    if (group.isVacant) return;
    this.#groups.set(groupId, group);
    this.#review(group);
  }

  sync(sync: Sync, reply: Reply<Synced>): void {
    this.#hear(sync.groupId, sync);
    const group = this.#groups.get(sync.groupId);
    if (group === undefined) reply({ errorCode: CODES[this.#absence(sync.groupId)] });
    else group.sync(sync, reply);
  }

  heartbeat(heartbeat: Heartbeat): CodeName {
    this.#hear(heartbeat.groupId, heartbeat);
    return this.#groups.get(heartbeat.groupId)?.heartbeat(heartbeat) ?? this.#absence(heartbeat.groupId);
  }

  leave(groupId: string, identity: Identity): CodeName {
    this.#hear(groupId, identity);
    const group = this.#groups.get(groupId);
    if (group === undefined) return this.#absence(groupId);
    const outcome = group.leave(identity);
    if (outcome === 'NONE') this.#review(group);
    return outcome;
  }

  checkCommit(groupId: string, generationId: number, memberId: string, groupInstanceId: string | null): void {
    if (this.#closed) throw new KafkaError('NOT_COORDINATOR');
    this.#hear(groupId, { memberId, groupInstanceId });
    const outcome =
      this.#groups.get(groupId)?.checkCommit({ groupId, generationId, memberId, groupInstanceId }) ??
      (generationId < 0 ? 'NONE' : 'ILLEGAL_GENERATION');
    if (outcome !== 'NONE') throw new KafkaError(outcome);
  }

  hasMembers(groupId: string): boolean {
    return this.#occupied.has(groupId);
  }

  census(groupId: string): Census {
    return this.#former.of(groupId) ?? this.#groups.get(groupId)?.census() ?? { members: 0, sessionTimeout: 0 };
  }

  expect(groupId: string, census: Census): void {
    if (census.members > 0 && !this.#groups.has(groupId)) this.#former.expect(groupId, census);
  }

  protocolType(groupId: string): string | undefined {
    const type = this.#groups.get(groupId)?.overview().protocolType;
    return type === '' ? undefined : type;
  }

  isSubscribed(groupId: string, topic: string): boolean {
    return this.#groups.get(groupId)?.isSubscribed(topic) ?? false;
  }

  list(): GroupOverview[] {
    return [...this.#groups.values()].map((group) => group.overview());
  }

  describe(groupId: string): GroupDescription | undefined {
    return this.#groups.get(groupId)?.describe();
  }

  /** For a group without members. False if it is unknown. */
  forget(groupId: string): boolean {
    this.#vacant.cancel(groupId);
    this.#groups.get(groupId)?.close();
    return this.#groups.delete(groupId);
  }

  /** Occupancy stays as it is, because the members will look for the next coordinator. */
  close(): void {
    this.#closed = true;
    for (const groupId of this.#groups.keys()) this.forget(groupId);
    this.#former.close();
  }

  /** A member id that is unknown here is a former member's. A static member takes the place of its former self. */
  #hear(groupId: string, { memberId, groupInstanceId }: Identity): void {
    const name = groupInstanceId ?? memberId;
    if (name !== '' && this.#groups.get(groupId)?.knows(memberId) !== true) this.#former.told(groupId, name);
  }

  #checkId(groupId: string): CodeName | undefined {
    if (groupId === '') return 'INVALID_GROUP_ID';
    return this.#closed ? 'NOT_COORDINATOR' : undefined;
  }

  #checkSessionTimeout(timeout: number): CodeName | undefined {
    const allowed = timeout >= this.#context.settings.minSessionTimeout && timeout <= SESSION_TIMEOUT_MAX;
    return allowed ? undefined : 'INVALID_SESSION_TIMEOUT';
  }

  #absence(groupId: string): CodeName {
    return this.#checkId(groupId) ?? 'UNKNOWN_MEMBER_ID';
  }

  /** Follows everything that may add or remove members. */
  #review({ id, isVacant, hasMembers, size }: Group): void {
    if (isVacant) this.#vacant.set(id, VACANT_RETENTION, () => this.forget(id));
    else this.#vacant.cancel(id);
    const [oldest] = this.#vacant.keys();
    if (oldest !== undefined && this.#vacant.size > VACANT_GROUPS_MAX) this.forget(oldest);
    if (size === (this.#occupied.get(id) ?? 0)) return;
    if (hasMembers) this.#occupied.set(id, size);
    else this.#occupied.delete(id);
    this.onOccupancy(id, hasMembers);
  }
}
