/** Random histories of clients that retry, restart and fall silent, checked against what their answers imply. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { Budget } from '../../../src/products/kafka/groups/budget.ts';
import type { Joined, Synced } from '../../../src/products/kafka/groups/messages.ts';
import { assigned, type Client, outcome, protocols, REBALANCE, SESSION, SimulatedGroup } from './simulated-group.ts';

const NAMES = ['A', 'B', 'c', 'd'];
const MEMBERS = 5;
const BYTES = 3_000;
const KINDS = ['join', 'join', 'sync', 'heartbeat', 'leave', 'restart', 'wait', 'joinAll', 'syncAll'] as const;

interface Step {
  readonly kind: (typeof KINDS)[number];
  readonly name: string;
  readonly offered: string[];
  readonly modern: boolean;
  readonly duration: number;
}

const STEP: fc.Arbitrary<Step> = fc.record({
  kind: fc.constantFrom(...KINDS),
  name: fc.constantFrom(...NAMES),
  offered: fc.constantFrom<string[]>(['range'], ['range', 'sticky'], ['sticky', 'range'], ['sticky']),
  modern: fc.boolean(),
  duration: fc.constantFrom(1, 3_000, SESSION - 1, SESSION, REBALANCE),
});

class History {
  readonly #budget = new Budget(MEMBERS, BYTES);
  readonly #group: SimulatedGroup;
  /** Also those that a restart has replaced. The latest comes first. */
  readonly #clients: Client[];
  readonly #joins: { offered: string[]; answers: Joined[] }[] = [];
  readonly #syncs: { expected: string; answers: Synced[] }[] = [];
  #occupied = false;

  constructor(initialRebalanceDelay: number) {
    this.#group = new SimulatedGroup({ initialRebalanceDelay }, this.#budget);
    this.#clients = NAMES.map((name) => this.#group.client(name));
    this.#group.coordinator.onOccupancy = (_groupId, hasMembers) => {
      assert.ok(hasMembers || this.#occupied);
      this.#occupied = hasMembers;
    };
  }

  take(step: Step): void {
    const { kind, name, offered, modern } = step;
    const client = this.#clients.find((each) => each.name === name) ?? assert.fail();
    if (kind === 'join') {
      const answers = client.join({ ...protocols(...offered), asksForId: modern, canSkipAssignment: modern });
      this.#joins.push({ offered, answers });
    } else if (kind === 'sync')
      this.#syncs.push({ expected: `${name}${client.identity.generationId}`, answers: client.sync() });
    else if (kind === 'restart') this.#clients.unshift(this.#group.client(name));
    else if (kind === 'wait') this.#group.pass(step.duration, client);
    else if (kind === 'heartbeat' || kind === 'leave') client[kind]();
    else for (const each of NAMES) this.take({ ...step, kind: kind === 'joinAll' ? 'join' : 'sync', name: each });
    const status = this.#group.status();
    assert.match(status, this.#occupied ? /^(Stable|\w+Rebalance)( \w){1,5}$/ : /^(Empty|Dead)$/);
    assert.doesNotMatch(status, /A A|B B/);
  }

  /** Whoever may commit is in the latest generation, and no two of them are the same static member. */
  checkCommitters(): void {
    const allowed = this.#clients.filter((client) => client.joined !== undefined && client.commit() === 'NONE');
    const latest = Math.max(...this.#clients.map(({ identity }) => identity.generationId));
    for (const { identity } of allowed) assert.equal(identity.generationId, latest);
    assert.equal(
      new Set(allowed.map(({ identity }) => identity.groupInstanceId ?? identity.memberId)).size,
      allowed.length,
    );
  }

  /** Clients that follow the protocol reach a stable group from any state. */
  converge(): void {
    const clients = NAMES.map((name) => ({ client: this.#group.client(name), join: [{ errorCode: -1 }] }));
    for (let round = 0; round < 40; round += 1) {
      for (const each of clients) {
        if (each.join.length === 0) continue;
        if (each.client.heartbeat() === 'NONE') each.client.sync();
        else each.join = each.client.join();
      }
      this.#group.pass(3_000);
    }
    assert.equal(this.#group.status(), 'Stable A B c d');
    for (const { client } of clients)
      assert.equal(assigned(client.sync()), `${client.name}${client.identity.generationId}`);
  }

  /** Once all are silent, every request has had one answer and nothing is left. */
  drain(): void {
    this.#group.time.advance(3_600_000);
    for (const { answers } of [...this.#joins, ...this.#syncs]) assert.equal(answers.length, 1);
    assert.deepEqual([this.#group.status(), this.#occupied, this.#group.time.next()], ['Dead', false, false]);
    assert.ok(this.#budget.take(MEMBERS, BYTES) && !this.#budget.take(1, 0) && !this.#budget.take(0, 1));
  }

  /** A generation has one leader and one protocol, and each member gets what the leader meant for it. */
  checkAnswers(): void {
    const generations = new Map<number, unknown>();
    for (const { offered, answers } of this.#joins) {
      const { generationId, protocolName = '', leader = '', memberId, members = [] } = answers[0] ?? assert.fail();
      if (generationId === undefined) continue;
      // A static leader changes its id when it restarts.
      const view = [protocolName, leader.replace(/^([A-Z]).*/, '$1')];
      assert.deepEqual(view, generations.get(generationId) ?? view);
      generations.set(generationId, view);
      assert.ok(offered.includes(protocolName));
      assert.equal(members.length > 0, leader === memberId);
      for (const { metadata = [] } of members) assert.equal(Buffer.from(metadata).toString(), protocolName);
    }
    for (const { expected, answers } of this.#syncs)
      if (outcome(answers) === 'NONE') assert.equal(assigned(answers), expected);
  }
}

test('after any history the members agree, the group can settle, and nothing leaks', async () => {
  const steps = fc.array(STEP, { maxLength: 60, size: 'max' });
  const property = fc.property(steps, fc.constantFrom(0, 3_000), fc.boolean(), (drawn, delay, recovers) => {
    const history = new History(delay);
    for (const step of drawn) history.take(step);
    if (recovers) {
      history.checkCommitters();
      history.converge();
    }
    history.drain();
    history.checkAnswers();
  });
  await fc.assert(property, { numRuns: 200 });
});
