/**
 * Records that somebody else has stored an offset under the name of a consumer of `millrace/consume`, by setting the
 * flag `moved` in the metadata of the consumer's copies stream. The consumer looks at the flag when it next starts. The
 * offset alone cannot reveal every move, because it may equal the one that the consumer stored itself. Such a move
 * still matters: the consumer finishes records out of order, and must now repeat those beyond its offset
 * (docs/internals/decisions/consume.md).
 *
 * Flags are written in *rounds*, one round at a time. Each round covers all moves that were noted before it began.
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
  /**
   * The names of the copies streams that may not be flagged yet, by the id of their source. Unused in a shared store.
   */
  readonly #unflagged = new Map<number, Set<string>>();
  /** By source, the references whose offsets were stored since the last round began. */
  #noted = new Map<number, Set<string>>();
  /**
   * Caches the last name that `#copiesOf` built. An application that reads in a loop stores offsets under one reference
   * again and again, and hashing the reference for the name would take most of each call's time.
   */
  #lastCopies = { sourceId: -1, reference: '', name: '' };
  readonly #turns = new Turns();
  #lastRound: Promise<void> | undefined;
  /** Whether `#lastRound` is queued but has not begun, so that it will still cover newly noted moves. */
  #isAhead = false;

  constructor(parts: Pick<StreamContext, 'coordinator' | 'shared'>) {
    this.#parts = parts;
  }

  /**
   * Called with the name of the copies stream when a consumer is found or starts, so that `note` knows the consumer. A
   * shared store keeps no such list and always asks the coordinator, because other processes start consumers too.
   */
  watch(name: string): void {
    if (!this.#parts.shared) add(this.#unflagged, sourceIdOf(name), name);
  }

  /** Undoes `watch` once the copies stream is flagged or deleted. */
  unwatch(name: string): void {
    const names = this.#unflagged.get(sourceIdOf(name));
    if (names?.delete(name) === true && names.size === 0) this.#unflagged.delete(sourceIdOf(name));
  }

  /**
   * Called for each offset that may be a move. A store that is not shared starts to set the flag at once, if one is
   * needed, and returns the promise of that. In a shared store this only notes the reference, and the tracker has
   * `flag` called before it writes offsets.
   */
  note(sourceId: number, reference: string): Promise<void> | undefined {
    const { shared } = this.#parts;
    const mayNeedFlag = shared || this.#unflagged.get(sourceId)?.has(this.#copiesOf(sourceId, reference)) === true;
    if (!mayNeedFlag) return undefined;
    add(this.#noted, sourceId, reference);
    return shared ? undefined : this.flag();
  }

  /** Resolves once the flags of all noted moves are durable. Calls share a round as long as it has not begun. */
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

  /**
   * Calls the coordinator instead of `Stream.configure`, because flags must still be set while a closing store writes
   * its last offsets.
   */
  async #setFlag({ streamId }: StreamDescription): Promise<void> {
    await this.#parts.coordinator.configureStream(streamId, ({ metadata, ...settings }) =>
      configOf({ metadata: { ...metadata, [MOVED_KEY]: true } }, settings),
    );
  }
}

function add(sets: Map<number, Set<string>>, sourceId: number, text: string): void {
  sets.set(sourceId, (sets.get(sourceId) ?? new Set<string>()).add(text));
}
