/** A coordinator on simulated time, and clients of its group `g` whose answers can be read without waiting. */
import { SeededRandom } from '../../../src/base/random.ts';
import { type CodeName, CODES, KafkaError } from '../../../src/products/kafka/errors.ts';
import type { Budget } from '../../../src/products/kafka/groups/budget.ts';
import { GroupCoordinator } from '../../../src/products/kafka/groups/coordinator.ts';
import type { Heartbeat, Join, Joined, Sync, Synced } from '../../../src/products/kafka/groups/messages.ts';
import { type KafkaOptions, kafkaSettings } from '../../../src/products/kafka/options.ts';
import { SimulatedTime } from '../../../src/testing/simulated-time.ts';

export const SESSION = 10_000;
export const REBALANCE = 30_000;

export function protocols(...names: string[]): Pick<Join, 'protocols'> {
  return { protocols: names.map((name) => ({ name, metadata: Buffer.from(name) })) };
}

/** The name of the error code that a request got. */
export function outcome([answer]: readonly { errorCode: number }[]): string {
  return Object.entries(CODES).find(([, code]) => code === answer?.errorCode)?.[0] ?? 'waiting';
}

export function assigned([answer]: readonly Synced[]): string {
  return Buffer.from(answer?.assignment ?? []).toString();
}

export class SimulatedGroup {
  readonly time: SimulatedTime = new SimulatedTime();
  readonly coordinator: GroupCoordinator;

  constructor(options: KafkaOptions = {}, budget?: Budget) {
    const context = { settings: kafkaSettings(options), timers: this.time, random: new SeededRandom(1) };
    this.coordinator = new GroupCoordinator(context, budget);
  }

  /** The state and the names of the members. */
  status(): string {
    const { groupState = 'Dead', members = [] } = this.coordinator.describe('g') ?? {};
    return [groupState, ...members.map(({ clientId }) => clientId).sort()].join(' ');
  }

  /** A name in capitals makes a static member. */
  client(name: string): Client {
    return new Client(this.coordinator, name);
  }

  /** Two members that have joined generation 2. The first leads. */
  joined(first = 'a', second = 'b'): [Client, Client] {
    const [leader, follower] = [this.client(first), this.client(second)];
    for (const client of [leader, follower, leader]) client.join();
    return [leader, follower];
  }

  stable(first?: string, second?: string): [Client, Client] {
    const clients = this.joined(first, second);
    for (const client of clients) client.sync();
    return clients;
  }

  /** Lets time pass while these clients send heartbeats. */
  pass(duration: number, ...alive: Client[]): void {
    for (let left = duration; left > 0; left -= SESSION / 2) {
      for (const client of alive) client.heartbeat();
      this.time.advance(Math.min(left, SESSION / 2));
    }
  }
}

export class Client {
  memberId = '';
  joined: Joined | undefined;
  readonly name: string;
  readonly #coordinator: GroupCoordinator;

  constructor(coordinator: GroupCoordinator, name: string) {
    this.#coordinator = coordinator;
    this.name = name;
  }

  get identity(): Heartbeat {
    const groupInstanceId = this.name === this.name.toUpperCase() ? this.name : null;
    return { groupId: 'g', memberId: this.memberId, groupInstanceId, generationId: this.joined?.generationId ?? -1 };
  }

  /** The list gets the answer when it comes. */
  join(fields: Partial<Join> = {}): Joined[] {
    const answers: Joined[] = [];
    const client = { clientId: this.name, clientHost: '/127.0.0.1', asksForId: false, canSkipAssignment: true };
    const timeouts = { sessionTimeoutMs: SESSION, rebalanceTimeoutMs: REBALANCE };
    const join = {
      ...this.identity,
      ...client,
      ...timeouts,
      protocolType: 'consumer',
      ...protocols('range'),
      ...fields,
    };
    this.#coordinator.join(join, (answer) => {
      answers.push(answer);
      this.memberId = answer.errorCode === CODES.UNKNOWN_MEMBER_ID ? '' : answer.memberId;
      if (answer.errorCode === CODES.NONE) this.joined = answer;
    });
    return answers;
  }

  /** A leader assigns each member its name and the generation. */
  sync(fields: Partial<Sync> = {}): Synced[] {
    const answers: Synced[] = [];
    const assignments = (this.joined?.members ?? []).map(({ memberId }) => ({
      memberId,
      assignment: Buffer.from(`${memberId.charAt(0)}${this.identity.generationId}`),
    }));
    const sync = { ...this.identity, protocolType: null, protocolName: null, assignments, ...fields };
    this.#coordinator.sync(sync, (answer) => answers.push(answer));
    return answers;
  }

  heartbeat(fields: Partial<Heartbeat> = {}): CodeName {
    return this.#coordinator.heartbeat({ ...this.identity, ...fields });
  }

  leave(): CodeName {
    return this.#coordinator.leave('g', this.identity);
  }

  commit(generationId: number = this.identity.generationId): string {
    try {
      this.#coordinator.checkCommit('g', generationId, this.memberId, this.identity.groupInstanceId);
      return 'NONE';
    } catch (error) {
      if (error instanceof KafkaError) return error.message;
      throw error;
    }
  }
}
