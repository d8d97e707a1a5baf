/**
 * Flags the state of a consumer of `millrace/consume` when somebody else stores an offset under its name. The offset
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
  /** In a local store, by source, the names of the `copies` that may have no flag. */
  readonly #unflagged = new Map<number, Set<string>>();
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
    if (!this.#parts.shared) add(this.#unflagged, sourceIdOf(name), name);
  }

  /** For the same, once they are flagged or deleted. */
  unwatch(name: string): void {
    const names = this.#unflagged.get(sourceIdOf(name));
    if (names?.delete(name) === true && names.size === 0) this.#unflagged.delete(sourceIdOf(name));
  }

  /** A local store flags at once, and returns that work, if any. A shared store calls `flag` before it writes. */
  note(sourceId: number, reference: string): Promise<void> | undefined {
    const { shared } = this.#parts;
    const mayNeedFlag = shared || this.#unflagged.get(sourceId)?.has(this.#copiesOf(sourceId, reference)) === true;
    if (!mayNeedFlag) return undefined;
    add(this.#noted, sourceId, reference);
    return shared ? undefined : this.flag();
  }

  /** Resolves once the flags of all that were noted are durable. Calls share a round that has yet to begin. */
  flag(): Promise<void> | undefined {
    if (this.#noted.size > 0 && !this.#isAhead) {
      this.#isAhead = true;
      this.#lastRound = this.#turns.take(() => this.#flagNoted());
    }
    return this.#turns.isIdle ? undefined : this.#lastRound;
  }

  #copiesOf(sourceId: number, reference: string): string {
    if (sourceId !== this.#lastCopies.sourceId || reference !== this.#lastCopies.reference)
      this.#lastCopies = { sourceId, reference, name: `${prefixOf(sourceId, reference)}copies` };
    return this.#lastCopies.name;
  }

  async #flagNoted(): Promise<void> {
    const noted = [...this.#noted].flatMap(([id, references]) => Array.from(references, (each) => [id, each] as const));
    const names = new Set(noted.map(([id, reference]) => this.#copiesOf(id, reference)));
    this.#noted = new Map();
    this.#isAhead = false;
    try {
      const found = await this.#parts.coordinator.streams({ prefix: CONSUMER_NAME_PREFIX, names: [...names] });
      const unflagged = found.filter((copies) => names.has(copies.name) && !isMoved(copies));
      await sideBySide(unflagged, (copies) => unlessGone(this.#setFlag(copies), undefined));
    } catch (error) {
      for (const [id, reference] of noted) add(this.#noted, id, reference);
      throw error;
    }
    for (const name of names) this.unwatch(name);
  }

  /** The coordinator still takes this while the store closes and writes its last offsets. */
  async #setFlag({ streamId }: StreamDescription): Promise<void> {
    await this.#parts.coordinator.configureStream(streamId, ({ metadata, ...settings }) =>
      configOf({ metadata: { ...metadata, [MOVED_KEY]: true } }, settings),
    );
  }
}

function add(sets: Map<number, Set<string>>, sourceId: number, text: string): void {
  sets.set(sourceId, (sets.get(sourceId) ?? new Set<string>()).add(text));
}
