/**
 * Marks the state of a consumer of `millrace/consume` when somebody else stores an offset under its name. The offset
 * alone cannot show that, because it may be the one that the consumer has stored (docs/internals/decisions/consume.md).
 */
import { sideBySide } from '../../base/side-by-side.ts';
import { Turns } from '../../base/turns.ts';
import { unlessGone } from '../../coordinator/unless-gone.ts';
import { CONSUMER_NAME_PREFIX, isMoved, MOVED_KEY, prefixOf, sourceIdOf } from '../../record/consumer-state.ts';
import type { StreamDescription } from '../../record/stream-config.ts';
import { configOf } from '../../stream/stream-options.ts';
import type { StreamContext } from '../../stream/context.ts';

export class ConsumerMoves {
  readonly #parts: Pick<StreamContext, 'coordinator' | 'shared'>;
  /** In a local store, by source, the names of the `copies` that may have no mark. */
  readonly #unmarked = new Map<number, Set<string>>();
  /** By source, the references whose offsets were stored since the last round began. */
  #noted = new Map<number, Set<string>>();
  /** A read loop stores under one name again and again, and the hash in this one would take most of that time. */
  #lastCopies = { sourceId: -1, reference: '', name: '' };
  readonly #turns = new Turns();
  #lastRound: Promise<void> | undefined;
  /** Whether the last round has yet to begin. */
  #isAhead = false;

  constructor(parts: Pick<StreamContext, 'coordinator' | 'shared'>) {
    this.#parts = parts;
  }

  /** For the `copies` of each consumer that is found or starts. A shared store has to look every time. */
  watch(name: string): void {
    if (!this.#parts.shared) add(this.#unmarked, sourceIdOf(name), name);
  }

  /** For the same, once they are marked or deleted. */
  unwatch(name: string): void {
    const names = this.#unmarked.get(sourceIdOf(name));
    if (names?.delete(name) === true && names.size === 0) this.#unmarked.delete(sourceIdOf(name));
  }

  /** A local store marks at once, and returns that work, if any. A shared store calls `mark` before it writes. */
  note(sourceId: number, reference: string): Promise<void> | undefined {
    const { shared } = this.#parts;
    const mayNeedMark = shared || this.#unmarked.get(sourceId)?.has(this.#copiesOf(sourceId, reference)) === true;
    if (!mayNeedMark) return undefined;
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

  #copiesOf(sourceId: number, reference: string): string {
    if (sourceId !== this.#lastCopies.sourceId || reference !== this.#lastCopies.reference)
      this.#lastCopies = { sourceId, reference, name: `${prefixOf(sourceId, reference)}copies` };
    return this.#lastCopies.name;
  }

  async #markNoted(): Promise<void> {
    const noted = [...this.#noted].flatMap(([id, references]) => Array.from(references, (each) => [id, each] as const));
    const names = new Set(noted.map(([id, reference]) => this.#copiesOf(id, reference)));
    this.#noted = new Map();
    this.#isAhead = false;
    try {
      const found = await this.#parts.coordinator.streams({ prefix: CONSUMER_NAME_PREFIX, names: [...names] });
      const unmarked = found.filter((copies) => names.has(copies.name) && !isMoved(copies));
      await sideBySide(unmarked, (copies) => unlessGone(this.#setMark(copies), undefined));
    } catch (error) {
      for (const [id, reference] of noted) add(this.#noted, id, reference);
      throw error;
    }
    for (const name of names) this.unwatch(name);
  }

  /** The coordinator still takes this while the store closes and writes its last offsets. */
  async #setMark({ streamId }: StreamDescription): Promise<void> {
    await this.#parts.coordinator.configureStream(streamId, ({ metadata, ...settings }) =>
      configOf({ metadata: { ...metadata, [MOVED_KEY]: true } }, settings),
    );
  }
}

function add(sets: Map<number, Set<string>>, sourceId: number, text: string): void {
  sets.set(sourceId, (sets.get(sourceId) ?? new Set<string>()).add(text));
}
