/** The members of the last listener go on reading their partitions until this one tells them that they are unknown. */
import type { Timers } from '../../../base/timers.ts';
import { Deadlines } from './deadlines.ts';
import type { Census } from './membership.ts';

/** Kafka advises at least three heartbeats in a session timeout. */
const HEARTBEATS_PER_SESSION = 3;

export class FormerMembers {
  readonly #groups = new Map<string, { readonly census: Census; readonly told: Set<string> }>();
  readonly #deadlines: Deadlines<string>;
  readonly #onGone: (groupId: string) => void;

  /** `onGone` is called when all of a group were told, or have missed a heartbeat. */
  constructor(timers: Timers, onGone: (groupId: string) => void) {
    this.#deadlines = new Deadlines(timers);
    this.#onGone = onGone;
  }

  expect(groupId: string, census: Census): void {
    this.#groups.set(groupId, { census, told: new Set() });
    this.#deadlines.set(groupId, census.sessionTimeout / HEARTBEATS_PER_SESSION, () => this.#end(groupId));
  }

  /** `undefined` once they are gone. */
  of(groupId: string): Census | undefined {
    return this.#groups.get(groupId)?.census;
  }

  told(groupId: string, name: string): void {
    const former = this.#groups.get(groupId);
    if (former !== undefined && former.told.add(name).size >= former.census.members) this.#end(groupId);
  }

  close(): void {
    for (const groupId of this.#groups.keys()) this.#deadlines.cancel(groupId);
  }

  #end(groupId: string): void {
    this.#deadlines.cancel(groupId);
    this.#groups.delete(groupId);
    this.#onGone(groupId);
  }
}
