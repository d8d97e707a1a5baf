/** Commands as they wait for their batch. */
import { mapped, type Sliced } from '../base/slices.ts';
import { type Created, type NewStream, NewStreams } from './commands/create-streams.ts';
import { type Decision, judging, type SlicedCommand } from './commands/decision.ts';
import type { State } from './state/state.ts';

/** A batch ends between commands, so one must stay small. */
const CREATIONS_MAX = 256;
/** One with metadata, which may take 16 KiB, counts as so many. */
const METADATA_WEIGHT = 16;

/** What tells the callers, once the events are durable. */
export type Answers = readonly (() => void)[];

export interface Queued {
  /** See `ChangeGate`. */
  readonly isEdit: boolean;
  judge(state: State): Sliced<Decision<Answers>>;
  readonly reject: (error: unknown) => void;
}

interface Caller<Answer> {
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: unknown) => void;
}

export class QueuedCommand<Answer> implements Queued {
  readonly isEdit: boolean;
  readonly reject: Queued['reject'];
  readonly #resolve: Caller<Answer>['resolve'];
  readonly #command: SlicedCommand<Answer>;

  constructor(command: SlicedCommand<Answer>, isEdit: boolean, { resolve, reject }: Caller<Answer>) {
    this.isEdit = isEdit;
    this.reject = reject;
    this.#resolve = resolve;
    this.#command = command;
  }

  *judge(state: State): Sliced<Decision<Answers>> {
    const { events, answer } = yield* judging(state, this.#command);
    return { events, answer: [() => this.#resolve(answer)] };
  }
}

/** Creations that follow each other, as one command. Each is refused by itself. */
export class QueuedCreations implements Queued {
  readonly isEdit: boolean = true;
  readonly #creations: (NewStream & Caller<Created>)[];
  #room: number = CREATIONS_MAX - 1;

  constructor(first: NewStream & Caller<Created>) {
    this.#creations = [first];
  }

  /** False when it takes no more. */
  join(creation: NewStream & Caller<Created>): boolean {
    if (this.#room <= 0) return false;
    this.#room -= 'metadata' in creation.config ? METADATA_WEIGHT : 1;
    this.#creations.push(creation);
    return true;
  }

  *judge(state: State): Sliced<Decision<Answers>> {
    this.#room = 0;
    const streams = new NewStreams(state);
    const answer = yield* mapped(this.#creations, 3, (creation) => {
      try {
        return creation.resolve.bind(undefined, streams.add(creation));
      } catch (error) {
        return () => creation.reject(error);
      }
    });
    return { events: streams.events, answer };
  }

  readonly reject = (error: unknown): void => {
    for (const { reject } of this.#creations) reject(error);
  };
}
