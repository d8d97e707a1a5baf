/** Who is in a group, with which protocols and assignments. Everything in it is paid for from the budget. */
import type { CodeName } from '../errors.ts';
import type { Budget } from './budget.ts';
import { type Member, subscribedTopics, textBytes } from './member.ts';
import type { Identity, Sync } from './messages.ts';

export class Roster {
  readonly #budget: Budget;
  readonly #members = new Map<string, Member>();
  readonly #instances = new Map<string, Member>();
  /** Ids that were handed out but have not joined yet, with their bytes. */
  readonly #pending = new Map<string, number>();
  /** How many members support each protocol. */
  readonly #support = new Map<string, number>();
  #assignments = new Map<string, Uint8Array>();
  #subscriptions: { readonly protocol: string; readonly topics: ReadonlySet<string> | undefined } | undefined;

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  get members(): ReadonlyMap<string, Member> {
    return this.#members;
  }

  get pending(): ReadonlyMap<string, unknown> {
    return this.#pending;
  }

  get assignments(): ReadonlyMap<string, Uint8Array> {
    return this.#assignments;
  }

  instance(groupInstanceId: string | null): Member | undefined {
    return groupInstanceId === null ? undefined : this.#instances.get(groupInstanceId);
  }

  /** The member, or why the client is not one. */
  identify({ memberId, groupInstanceId }: Identity): Member | CodeName {
    const member = groupInstanceId === null ? this.#members.get(memberId) : this.#instances.get(groupInstanceId);
    if (member === undefined) return 'UNKNOWN_MEMBER_ID';
    return member.memberId === memberId ? member : 'FENCED_INSTANCE_ID';
  }

  /** False if the budget is used up. */
  addPending(groupId: string, memberId: string): boolean {
    const bytes = textBytes(groupId, memberId);
    if (!this.#budget.take(1, bytes)) return false;
    this.#pending.set(memberId, bytes);
    return true;
  }

  /** `member` takes the place and the assignment of `formerId`, if that is known. False if the budget is used up. */
  put(member: Member, formerId: string): boolean {
    const formerBytes = this.#bytesOf(formerId);
    if (!this.#budget.take(formerBytes === undefined ? 1 : 0, member.bytes - (formerBytes ?? 0))) return false;
    const assignment = this.#assignments.get(formerId);
    this.#unlist(formerId);
    this.#members.set(member.memberId, member);
    if (member.groupInstanceId !== null) this.#instances.set(member.groupInstanceId, member);
    if (assignment !== undefined) this.#assignments.set(member.memberId, assignment);
    this.#countProtocols(member, 1);
    return true;
  }

  remove(memberId: string): void {
    const bytes = this.#bytesOf(memberId);
    if (bytes !== undefined) this.#budget.release(1, bytes + (this.#assignments.get(memberId)?.length ?? 0));
    this.#unlist(memberId);
  }

  /** Replaces all assignments with copies of these. False if the budget is used up. */
  assign(assignments: Sync['assignments']): boolean {
    const next = new Map<string, Uint8Array>();
    for (const { memberId, assignment } of assignments) {
      if (this.#members.has(memberId)) next.set(memberId, new Uint8Array(assignment));
    }
    if (!this.#budget.take(0, assignedBytes(next) - assignedBytes(this.#assignments))) return false;
    this.#assignments = next;
    return true;
  }

  allSupport(protocol: string): boolean {
    return (this.#support.get(protocol) ?? 0) === this.#members.size;
  }

  /**
   * Each member votes for its favourite among the protocols that all support. A tie goes to the first name in the
   * alphabet, so that the order of the joins does not matter.
   */
  electProtocol(): string {
    const votes = new Map<string, number>();
    for (const { protocols } of this.#members.values()) {
      const vote = [...protocols.keys()].find((name) => this.allSupport(name));
      if (vote !== undefined) votes.set(vote, (votes.get(vote) ?? 0) + 1);
    }
    const [winner] = [...votes].sort((one, other) => other[1] - one[1] || (one[0] < other[0] ? -1 : 1));
    return winner?.[0] ?? '';
  }

  rebalanceTimeout(): number {
    let longest = 0;
    for (const member of this.#members.values()) longest = Math.max(longest, member.rebalanceTimeout);
    return longest;
  }

  /** For members that are consumers. */
  topics(protocol: string): ReadonlySet<string> | undefined {
    if (this.#subscriptions?.protocol !== protocol) {
      this.#subscriptions = { protocol, topics: subscribedTopics(this.#members.values(), protocol) };
    }
    return this.#subscriptions.topics;
  }

  #bytesOf(memberId: string): number | undefined {
    return this.#members.get(memberId)?.bytes ?? this.#pending.get(memberId);
  }

  #unlist(memberId: string): void {
    this.#pending.delete(memberId);
    const member = this.#members.get(memberId);
    if (member === undefined) return;
    this.#members.delete(memberId);
    this.#assignments.delete(memberId);
    if (member.groupInstanceId !== null) this.#instances.delete(member.groupInstanceId);
    this.#countProtocols(member, -1);
  }

  #countProtocols(member: Member, change: 1 | -1): void {
    this.#subscriptions = undefined;
    for (const name of member.protocols.keys()) {
      const count = (this.#support.get(name) ?? 0) + change;
      if (count === 0) this.#support.delete(name);
      else this.#support.set(name, count);
    }
  }
}

function assignedBytes(assignments: ReadonlyMap<string, Uint8Array>): number {
  return [...assignments.values()].reduce((sum, assignment) => sum + assignment.length, 0);
}
