/**
 * Marks the state of a consumer of `millrace/consume` when somebody else stores an offset under its name. The offset
 * alone cannot show that, because it may be the one that the consumer has stored (docs/internals/decisions/consume.md).
 */
import { sideBySide } from '../base/side-by-side.ts';
import { Turns } from '../base/turns.ts';
import { selectStreams } from '../coordinator/select-streams.ts';
import { unlessGone } from '../coordinator/unless-gone.ts';
import { REFERENCES_MAX } from '../limits/limits.ts';
import { CONSUMER_NAME_PREFIX, isMoved, MOVED_KEY, prefixOf } from '../record/consumer-state.ts';
import type { StreamDescription } from '../record/stream-config.ts';
import { configOf } from '../stream/stream-options.ts';
import type { StoreParts } from './parts.ts';

/** While consumers have fewer streams than this, one listing answers for any number of names. */
const LISTED_MAX = 256;

/** By the id of their source. */
type References = Map<number, Set<string>>;

export class ConsumerMoves {
  readonly #parts: Pick<StoreParts, 'coordinator' | 'shared'>;
  readonly #sourceIds: ReadonlySet<number>;
  #noted: References = new Map();
  /** Those that are marked or have no state. A shared store keeps none, because any process may start a consumer. */
  readonly #settled: References = new Map();
  readonly #turns = new Turns();
  #lastRound: Promise<void> | undefined;
  /** Whether the last round has yet to begin. */
  #isAhead = false;

  /** `sourceIds`: in a local store, all sources that have consumers. */
  constructor(parts: Pick<StoreParts, 'coordinator' | 'shared'>, sourceIds: ReadonlySet<number>) {
    this.#parts = parts;
    this.#sourceIds = sourceIds;
  }

  /** A local store marks at once, and returns that work, if any. A shared store calls `mark` before it writes. */
  note(sourceId: number, reference: string): Promise<void> | undefined {
    const { shared, coordinator } = this.#parts;
    const mayHaveState = shared ? coordinator.supports('feeds') : this.#sourceIds.has(sourceId);
    if (!mayHaveState || this.#settled.get(sourceId)?.has(reference) === true) return undefined;
    add(this.#noted, sourceId, reference);
    return shared ? undefined : this.mark();
  }

  /** Resolves once the marks of all that were noted are durable. Calls share a round that has yet to begin. */
  mark(): Promise<void> | undefined {
    if (this.#noted.size > 0 && !this.#isAhead) {
      this.#isAhead = true;
      this.#lastRound = this.#turns.take(() => this.#markNoted());
    }
    return this.#turns.isIdle ? undefined : this.#lastRound;
  }

  /** The source is deleted, or one of its consumers is about to clear its mark. */
  reset(sourceId: number): void {
    this.#settled.delete(sourceId);
  }

  async #markNoted(): Promise<void> {
    const noted = [...this.#noted].flatMap(([id, references]) => Array.from(references, (each) => [id, each] as const));
    this.#noted = new Map();
    this.#isAhead = false;
    try {
      const found = await this.#find(new Set(noted.map(([id, reference]) => `${prefixOf(id, reference)}copies`)));
      const unmarked = found.filter((copies) => !isMoved(copies));
      await sideBySide(unmarked, (copies) => unlessGone(this.#setMark(copies), undefined));
    } catch (error) {
      for (const [id, reference] of noted) add(this.#noted, id, reference);
      throw error;
    }
    for (const [id, reference] of this.#parts.shared ? [] : noted) {
      if (this.#settled.get(id)?.size === REFERENCES_MAX) this.reset(id);
      add(this.#settled, id, reference);
    }
  }

  async #find(names: ReadonlySet<string>): Promise<StreamDescription[]> {
    const { coordinator } = this.#parts;
    if (names.size > 1) {
      const listed = await selectStreams(coordinator, { prefix: CONSUMER_NAME_PREFIX, limit: LISTED_MAX });
      if (listed.length < LISTED_MAX) return listed.filter(({ name }) => names.has(name));
    }
    const found: StreamDescription[] = [];
    await sideBySide([...names], async (name) => {
      const stream = await coordinator.findStream(name);
      if (stream !== undefined) found.push(stream);
    });
    return found;
  }

  /** The coordinator still takes this while the store closes and writes its last offsets. */
  async #setMark({ streamId }: StreamDescription): Promise<void> {
    await this.#parts.coordinator.configureStream(streamId, ({ metadata, ...settings }) =>
      configOf({ metadata: { ...metadata, [MOVED_KEY]: true } }, settings),
    );
  }
}

function add(references: References, sourceId: number, reference: string): void {
  references.set(sourceId, (references.get(sourceId) ?? new Set<string>()).add(reference));
}
