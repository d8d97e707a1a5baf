/** An object store that takes inline objects from the coordinator. Reads that start in one turn share a query. */
import { setImmediate } from '../../base/event-loop.ts';
import type { ObjectCoordinator } from '../../coordinator/coordinator.ts';
import { isInlineKey } from '../../coordinator/object-key.ts';
import { unlessAborted } from '../../errors/aborted.ts';
import { MeteredObjectStore } from '../../object/metered-object-store.ts';
import { objectEndsEarly, objectNotFound } from '../../object/object-errors.ts';
import type { ObjectStore } from '../../object/object-store.ts';

const KEYS_AT_ONCE = 64;

interface Query {
  readonly keys: Set<string>;
  readonly contents: Promise<Map<string, Uint8Array>>;
}

export class InlineReads extends MeteredObjectStore {
  readonly #coordinator: ObjectCoordinator;
  /** Not sent yet. */
  #next: Query | undefined;

  constructor(inner: ObjectStore, coordinator: ObjectCoordinator) {
    super(inner);
    this.#coordinator = coordinator;
  }

  override async read(...range: Parameters<ObjectStore['read']>): Promise<Uint8Array> {
    const [key, position, length, signal] = range;
    if (!isInlineKey(key)) return super.read(...range);
    const content = await unlessAborted(signal, () => this.#content(key));
    if (content === undefined) throw objectNotFound(key, 'the database');
    if (position + length > content.length) throw objectEndsEarly(key, position, length, content.length);
    return content.slice(position, position + length);
  }

  override readNow(key: string, position: number, into: Uint8Array): boolean {
    return !isInlineKey(key) && super.readNow(key, position, into);
  }

  override async size(key: string): Promise<number | undefined> {
    return isInlineKey(key) ? (await this.#content(key))?.length : super.size(key);
  }

  async #content(key: string): Promise<Uint8Array | undefined> {
    if (this.#next === undefined || this.#next.keys.size === KEYS_AT_ONCE) {
      const keys = new Set<string>();
      this.#next = { keys, contents: this.#ask(keys) };
    }
    this.#next.keys.add(key);
    return (await this.#next.contents).get(key);
  }

  async #ask(keys: ReadonlySet<string>): Query['contents'] {
    await new Promise<void>((resolve) => setImmediate(resolve));
    if (this.#next?.keys === keys) this.#next = undefined;
    return this.#coordinator.readInline([...keys]);
  }
}
