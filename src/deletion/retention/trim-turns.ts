/** Who may move a log start when: the calls of a stream in their order, those of different streams in groups. */
import { Slicer } from '../../base/slices.ts';
import { Turns } from '../../base/turns.ts';

/** The commit of so many trims fits in the room that the manifest has on a disk that is almost full. */
const GROUP_MAX = 256;
/** What one stream's trim counts towards a slice. */
export const TRIM_WORK = 16;

interface Group {
  readonly started: Promise<void>;
  readonly members: Promise<unknown>[];
}

export class TrimTurns {
  readonly #turns = new Turns();
  /** The end of the last call of each stream that has one under way. */
  readonly #lines = new Map<number, Promise<void>>();
  readonly #calls = new Turns();
  /** The group that has not started yet. */
  #open: Group | undefined;

  /** Whether no turn runs or waits. */
  get isIdle(): boolean {
    return this.#turns.isIdle;
  }

  /** Runs `work` after the earlier calls of the stream: at once if there are none. */
  inLine(streamId: number, work: () => Promise<void>): Promise<void> {
    const call = this.#lines.get(streamId)?.then(work) ?? work();
    const leave = (): void => {
      if (this.#lines.get(streamId) === ended) this.#lines.delete(streamId);
    };
    const ended = call.then(leave, leave);
    this.#lines.set(streamId, ended);
    void this.#calls.take(() => ended);
    return call;
  }

  /** Runs `work` in one turn with others that wait, so that they share commits. It must not wait for a flush. */
  together<T>(work: () => Promise<T>): Promise<T> {
    const group = (this.#open ??= this.#newGroup());
    const member = group.started.then(work);
    if (group.members.push(member) === GROUP_MAX) this.#open = undefined;
    return member;
  }

  /** Runs `work` between two groups. */
  alone<T>(work: () => Promise<T>): Promise<T> {
    return this.#turns.take(work);
  }

  /** As `alone`, once the calls made so far have ended. Later calls do not wait for those. */
  afterCalls<T>(work: () => Promise<T>): Promise<T> {
    return this.#calls.isIdle ? this.alone(work) : this.#calls.settled().then(() => this.alone(work));
  }

  #newGroup(): Group {
    const members: Promise<unknown>[] = [];
    const started = this.#turns.take(async () => {
      if (this.#open?.members === members) this.#open = undefined;
    });
    void this.#turns.take(async () => {
      await Promise.allSettled(members);
      // A group that wrote nothing has not let the event loop run.
      await new Slicer().spend(members.length * TRIM_WORK);
    });
    return { started, members };
  }
}
