/**
 * The state machine of one group. A rebalance collects the members' joins (`PreparingRebalance`), and then waits for
 * the leader's assignments (`CompletingRebalance`). A cooperative rebalance is two of these in a row.
 */
import type { BrokerContext } from '../api.ts';
import { type CodeName, CODES } from '../errors.ts';
import type { Budget } from './budget.ts';
import { Deadlines } from './deadlines.ts';
import { haveSameProtocols, type Member, memberOf, newMemberId } from './member.ts';
import type { Census } from './membership.ts';
import type {
  GroupDescription,
  GroupOverview,
  GroupState,
  Heartbeat,
  Identity,
  Join,
  Joined,
  Reply,
  Sync,
  Synced,
} from './messages.ts';
import { Roster } from './roster.ts';

export type GroupContext = Pick<BrokerContext, 'settings' | 'timers' | 'random'>;

/** A client that gives up its first join may come back under another id, so the first join cannot wait forever. */
const FIRST_JOIN_TIMEOUT = 300_000;
/** Keeps a rebalance timeout of 0 from spinning while only absent static members are left. */
const JOIN_EXTENSION_MIN = 1_000;
/** The key of the deadline of a rebalance's current phase. The other keys are member ids. */
const PHASE = Symbol('phase');

export class Group {
  readonly id: string;
  readonly #context: GroupContext;
  readonly #roster: Roster;
  readonly #deadlines: Deadlines<string | symbol>;
  readonly #onTimeout: (group: Group) => void;
  readonly #joins = new Map<string, Reply<Joined>>();
  readonly #syncs = new Map<string, Reply<Synced>>();
  /** Members that have not asked for this generation's assignment yet. */
  readonly #unsynced = new Set<string>();
  /** Members that have not been in a generation yet. */
  readonly #newcomers = new Set<string>();
  #state: GroupState = 'Empty';
  #inInitialDelay = false;
  #isHeld = false;
  #generationId = 0;
  #protocolType = '';
  #protocolName = '';
  #leader = '';

  /** `onTimeout` is called after each timeout, since that may have removed members. */
  constructor(id: string, context: GroupContext, budget: Budget, onTimeout: (group: Group) => void) {
    this.id = id;
    this.#context = context;
    this.#roster = new Roster(budget);
    this.#deadlines = new Deadlines(context.timers);
    this.#onTimeout = onTimeout;
  }

  get hasMembers(): boolean {
    return this.#roster.members.size > 0;
  }

  get size(): number {
    return this.#roster.members.size;
  }

  /** Without even a pending member. */
  get isVacant(): boolean {
    return !this.hasMembers && this.#roster.pending.size === 0;
  }

  census(): Census {
    const members = [...this.#roster.members.values()];
    return {
      members: this.size,
      sessionTimeout: members.reduce((most, each) => Math.max(most, each.sessionTimeout), 0),
    };
  }

  knows(memberId: string): boolean {
    return this.#roster.members.has(memberId) || this.#roster.pending.has(memberId);
  }

  /** While the group is held, a rebalance collects joins until its timeout. */
  hold(isHeld: boolean): void {
    this.#isHeld = isHeld;
    if (this.#state === 'PreparingRebalance') this.#rebalance();
  }

  join(join: Join, reply: Reply<Joined>): void {
    const refusal = this.#join(join, reply);
    if (refusal !== undefined) reply({ errorCode: CODES[refusal], memberId: join.memberId });
  }

  sync(sync: Sync, reply: Reply<Synced>): void {
    const { memberId } = sync;
    const refusal = this.#checkGeneration(sync) ?? this.#checkSync(sync);
    if (refusal !== undefined) {
      reply({ errorCode: CODES[refusal] });
      return;
    }
    this.#answerSync(memberId, 'REBALANCE_IN_PROGRESS');
    this.#syncs.set(memberId, reply);
    this.#unsynced.delete(memberId);
    if (this.#unsynced.size === 0) this.#deadlines.cancel(PHASE);
    if (this.#state === 'Stable') this.#answerSync(memberId);
    else if (memberId === this.#leader) this.#distribute(sync.assignments);
  }

  heartbeat(heartbeat: Heartbeat): CodeName {
    const refusal = this.#checkGeneration(heartbeat);
    if (refusal !== undefined) return refusal;
    this.#renewSession(heartbeat.memberId);
    return this.#state === 'PreparingRebalance' ? 'REBALANCE_IN_PROGRESS' : 'NONE';
  }

  checkCommit(commit: Heartbeat): CodeName {
    if (commit.generationId < 0 && this.#state === 'Empty') return 'NONE';
    const refusal = this.#checkGeneration(commit);
    if (refusal !== undefined) return refusal;
    if (this.#state === 'CompletingRebalance') return 'REBALANCE_IN_PROGRESS';
    this.#renewSession(commit.memberId);
    return 'NONE';
  }

  /** An administrator names a static member by its instance id alone. */
  leave({ memberId: given, groupInstanceId }: Identity): CodeName {
    const memberId = given === '' ? (this.#roster.instance(groupInstanceId)?.memberId ?? '') : given;
    const found = this.#roster.identify({ memberId, groupInstanceId });
    if (typeof found === 'string' && !this.#roster.pending.has(memberId)) return found;
    this.#expel(memberId);
    return 'NONE';
  }

  isSubscribed(topic: string): boolean {
    if (this.#protocolType !== 'consumer') return this.hasMembers;
    return this.#roster.topics(this.#protocolName)?.has(topic) ?? true;
  }

  overview(): GroupOverview {
    return { groupId: this.id, groupState: this.#state, protocolType: this.#protocolType };
  }

  describe(): GroupDescription {
    const stable = this.#state === 'Stable';
    const members = [...this.#roster.members.values()].map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      memberMetadata: stable ? member.protocols.get(this.#protocolName) : undefined,
      memberAssignment: this.#roster.assignments.get(member.memberId),
    }));
    return { ...this.overview(), protocolData: stable ? this.#protocolName : '', members };
  }

  /** Ends every wait and timer, and gives the budget back. */
  close(): void {
    const { members, pending } = this.#roster;
    for (const memberId of [...members.keys(), ...pending.keys()]) this.#remove(memberId, 'NOT_COORDINATOR');
    this.#deadlines.cancel(PHASE);
  }

  /** This and the methods that it calls either return a refusal or take over `reply`. */
  #join(join: Join, reply: Reply<Joined>): CodeName | undefined {
    const typeFits = this.hasMembers ? join.protocolType === this.#protocolType : join.protocolType !== '';
    if (!typeFits || !join.protocols.some(({ name }) => this.#roster.allSupport(name))) {
      return 'INCONSISTENT_GROUP_PROTOCOL';
    }
    const { groupInstanceId } = join;
    if (join.memberId !== '') {
      const pending = groupInstanceId === null && this.#roster.pending.has(join.memberId);
      return pending ? this.#add(memberOf(join, join), join, reply) : this.#rejoin(join, reply);
    }
    const memberId = newMemberId(join, this.#context.random);
    if (groupInstanceId === null && join.asksForId) return this.#addPending(memberId, join, reply);
    const member = memberOf(join, { memberId, groupInstanceId });
    const former = this.#roster.instance(groupInstanceId);
    return former === undefined ? this.#add(member, join, reply) : this.#replace(former.memberId, member, join, reply);
  }

  #addPending(memberId: string, join: Join, reply: Reply<Joined>): CodeName | undefined {
    if (!this.#roster.addPending(this.id, memberId)) return 'GROUP_MAX_SIZE_REACHED';
    this.#after(memberId, join.sessionTimeoutMs, () => this.#expel(memberId));
    reply({ errorCode: CODES.MEMBER_ID_REQUIRED, memberId });
    return undefined;
  }

  #add(member: Member, join: Join, reply: Reply<Joined>): CodeName | undefined {
    if (!this.#roster.put(member, member.memberId)) return 'GROUP_MAX_SIZE_REACHED';
    this.#protocolType = join.protocolType;
    this.#newcomers.add(member.memberId);
    this.#renewSession(member.memberId);
    this.#awaitGeneration(member.memberId, reply);
    return undefined;
  }

  #rejoin(join: Join, reply: Reply<Joined>): CodeName | undefined {
    const former = this.#roster.identify(join);
    if (typeof former === 'string') return former;
    const member = memberOf(join, former);
    const { memberId } = member;
    // A stable group's leader joins to have it assigned anew, as when a topic has gained partitions.
    const mayBeRetry = this.#state === 'CompletingRebalance' || (this.#state === 'Stable' && memberId !== this.#leader);
    if (mayBeRetry && haveSameProtocols(member, former)) reply(this.#joined(memberId));
    else if (this.#roster.put(member, memberId)) this.#awaitGeneration(memberId, reply);
    else return 'GROUP_MAX_SIZE_REACHED';
    return undefined;
  }

  /** A static member has restarted. */
  #replace(formerId: string, member: Member, join: Join, reply: Reply<Joined>): CodeName | undefined {
    if (!this.#roster.put(member, formerId)) return 'GROUP_MAX_SIZE_REACHED';
    const { memberId } = member;
    const leads = this.#leader === formerId;
    if (leads) this.#leader = memberId;
    for (const set of [this.#newcomers, this.#unsynced]) if (set.has(formerId)) set.add(memberId);
    this.#remove(formerId, 'FENCED_INSTANCE_ID');
    this.#renewSession(memberId);
    if (this.#state !== 'Stable' || this.#roster.electProtocol() !== this.#protocolName) {
      this.#awaitGeneration(memberId, reply);
    } else if (leads && !join.canSkipAssignment) {
      // If it knew that it leads, it would compute assignments that nobody receives.
      reply({ ...this.#joined(memberId), leader: formerId, members: [] });
    } else reply({ ...this.#joined(memberId), skipAssignment: leads });
    return undefined;
  }

  #awaitGeneration(memberId: string, reply: Reply<Joined>): void {
    this.#answerJoin(memberId, 'REBALANCE_IN_PROGRESS');
    this.#joins.set(memberId, reply);
    this.#rebalance();
  }

  /** Starts a rebalance, or goes on with the one that collects joins. */
  #rebalance(): void {
    const before = this.#state;
    this.#state = 'PreparingRebalance';
    if (before === 'Empty' && !this.#isHeld) {
      this.#delayJoins(this.#context.settings.initialRebalanceDelay, this.#roster.rebalanceTimeout());
      return;
    }
    if (before !== 'PreparingRebalance') {
      this.#answerSyncs('REBALANCE_IN_PROGRESS');
      this.#unsynced.clear();
      this.#roster.assign([]);
      this.#after(PHASE, this.#roster.rebalanceTimeout(), () => this.#completeJoins());
    }
    const allJoined = this.#joins.size === this.#roster.members.size && this.#roster.pending.size === 0;
    if (!this.hasMembers || (allJoined && !this.#inInitialDelay && !this.#isHeld)) this.#completeJoins();
  }

  /** A new group waits again and again while members keep arriving, for `allowance` in all. */
  #delayJoins(delay: number, allowance: number): void {
    if (delay <= 0) {
      this.#completeJoins();
      return;
    }
    const known = new Set(this.#newcomers);
    this.#inInitialDelay = true;
    this.#after(PHASE, delay, () => {
      const grew = this.#generationId === 0 && [...this.#newcomers].some((memberId) => !known.has(memberId));
      this.#delayJoins(grew ? Math.min(delay, allowance - delay) : 0, allowance - delay);
    });
  }

  #completeJoins(): void {
    this.#inInitialDelay = false;
    this.#deadlines.cancel(PHASE);
    for (const { memberId, groupInstanceId } of this.#roster.members.values()) {
      if (groupInstanceId === null && !this.#joins.has(memberId)) this.#remove(memberId);
    }
    const timeout = this.#roster.rebalanceTimeout();
    if (this.hasMembers && this.#joins.size === 0) {
      this.#after(PHASE, Math.max(timeout, JOIN_EXTENSION_MIN), () => this.#completeJoins());
      return;
    }
    const [firstToJoin = ''] = this.#joins.keys();
    if (!this.#joins.has(this.#leader)) this.#leader = firstToJoin;
    this.#generationId += 1;
    this.#protocolName = this.#roster.electProtocol();
    this.#state = this.hasMembers ? 'CompletingRebalance' : 'Empty';
    this.#newcomers.clear();
    for (const memberId of this.#roster.members.keys()) {
      this.#answerJoin(memberId);
      this.#renewSession(memberId);
      this.#unsynced.add(memberId);
    }
    if (this.hasMembers) this.#after(PHASE, timeout, () => this.#expelUnsynced());
  }

  #distribute(assignments: Sync['assignments']): void {
    if (this.#roster.assign(assignments)) {
      this.#state = 'Stable';
      this.#answerSyncs();
    } else {
      this.#answerSyncs('GROUP_MAX_SIZE_REACHED');
      this.#rebalance();
    }
  }

  #checkGeneration(request: Heartbeat): CodeName | undefined {
    const found = this.#roster.identify(request);
    if (typeof found === 'string') return found;
    return request.generationId === this.#generationId ? undefined : 'ILLEGAL_GENERATION';
  }

  #checkSync({ protocolType, protocolName }: Sync): CodeName | undefined {
    if (protocolType !== null && protocolType !== this.#protocolType) return 'INCONSISTENT_GROUP_PROTOCOL';
    if (protocolName !== null && protocolName !== this.#protocolName) return 'INCONSISTENT_GROUP_PROTOCOL';
    return this.#state === 'PreparingRebalance' ? 'REBALANCE_IN_PROGRESS' : undefined;
  }

  #joined(memberId: string): Joined {
    const listed = memberId === this.#leader ? [...this.#roster.members.values()] : [];
    const members = listed.map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      metadata: member.protocols.get(this.#protocolName),
    }));
    return { ...this.#success(), memberId, generationId: this.#generationId, leader: this.#leader, members };
  }

  #success(): Pick<Synced, 'errorCode' | 'protocolType' | 'protocolName'> {
    return { errorCode: CODES.NONE, protocolType: this.#protocolType, protocolName: this.#protocolName };
  }

  #answerJoin(memberId: string, refusal?: CodeName): void {
    const reply = this.#joins.get(memberId);
    this.#joins.delete(memberId);
    if (refusal === undefined) reply?.(this.#joined(memberId));
    else reply?.({ errorCode: CODES[refusal], memberId: refusal === 'UNKNOWN_MEMBER_ID' ? '' : memberId });
  }

  #answerSync(memberId: string, refusal?: CodeName): void {
    const reply = this.#syncs.get(memberId);
    if (reply === undefined) return;
    this.#syncs.delete(memberId);
    this.#renewSession(memberId);
    const assignment = this.#roster.assignments.get(memberId);
    reply(refusal === undefined ? { ...this.#success(), assignment } : { errorCode: CODES[refusal] });
  }

  #answerSyncs(refusal?: CodeName): void {
    for (const memberId of this.#syncs.keys()) this.#answerSync(memberId, refusal);
  }

  #renewSession(memberId: string): void {
    const member = this.#roster.members.get(memberId);
    if (member === undefined) return;
    if (this.#newcomers.has(memberId)) {
      this.#after(memberId, FIRST_JOIN_TIMEOUT, () => this.#expel(memberId));
      return;
    }
    this.#after(memberId, member.sessionTimeout, () => {
      // A member that waits for an answer cannot send heartbeats. The answer renews its session.
      if (!this.#joins.has(memberId) && !this.#syncs.has(memberId)) this.#expel(memberId);
    });
  }

  #expel(memberId: string): void {
    const wasMember = this.#roster.members.has(memberId);
    this.#remove(memberId);
    if (wasMember || this.#state === 'PreparingRebalance') this.#rebalance();
  }

  #expelUnsynced(): void {
    for (const memberId of this.#unsynced) this.#remove(memberId);
    this.#rebalance();
  }

  #remove(memberId: string, refusal: CodeName = 'UNKNOWN_MEMBER_ID'): void {
    this.#roster.remove(memberId);
    this.#newcomers.delete(memberId);
    this.#unsynced.delete(memberId);
    this.#deadlines.cancel(memberId);
    this.#answerJoin(memberId, refusal);
    this.#answerSync(memberId, refusal);
  }

  #after(key: string | symbol, delay: number, action: () => void): void {
    this.#deadlines.set(key, delay, () => {
      action();
      this.#onTimeout(this);
    });
  }
}
