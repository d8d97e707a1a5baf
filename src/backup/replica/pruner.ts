/**
 * Removes the points that have expired, oldest first, and then what only they needed. It also keeps the indexes of
 * their heads. It lists nothing.
 */
import { type BackupPlace, readHead, unlessCorrupt } from '../target/catalogue.ts';
import { backupKey, type BackupHead } from '../target/format.ts';
import { INDEXED_POINTS, indexKey, writeIndex } from '../target/head-index.ts';
import { loadPoint, type Point } from '../target/point-format.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { checkedDelete } from '../../object/checked-delete.ts';
import type { PointHead, Survey } from './tenure.ts';

/** The next point waits for a step, and adds only one. */
const POINTS_AT_ONCE = 64;
/** Points may outstay `retain` by a tenth, up to this, so that many share one request. */
const SLACK_MAX = 300_000;

interface Facts extends Pick<Point, 'previous' | 'released'> {
  readonly createdAt: number;
  readonly point: string | undefined;
}

export class Pruner {
  readonly #place: BackupPlace;
  readonly #retain: number;
  /** Ascending. */
  readonly #numbers: number[];
  /** Of the oldest points; `undefined` for one that is missing or corrupt. */
  readonly #facts = new Map<number, Facts | undefined>();
  /** Keys. */
  readonly #indexes: Set<string>;
  /** Of the newest points, until they are in an index. */
  readonly #heads = new Map<number, BackupHead>();

  constructor(place: BackupPlace, { numbers, indexes }: Survey, retain: number) {
    this.#place = place;
    this.#numbers = [...numbers];
    this.#indexes = new Set(indexes);
    this.#retain = retain;
  }

  add(head: PointHead, links: Pick<Point, 'previous' | 'released'>): void {
    if (this.#numbers.push(head.number) <= POINTS_AT_ONCE) this.#facts.set(head.number, { ...head, ...links });
    this.#heads.set(head.number, head).delete(head.number - 2 * INDEXED_POINTS);
  }

  /** Writes the newest index that is complete and missing, as those of release 0.4.0 are. Each is tried once. */
  async index(): Promise<void> {
    const numbers = this.#numbers;
    const latest = numbers.at(-1) ?? 0;
    if (numbers.length < INDEXED_POINTS / 4) return;
    for (let end = latest - (latest % INDEXED_POINTS); end > (numbers[0] as number); end -= INDEXED_POINTS) {
      if (this.#indexes.has(indexKey(end - 1))) continue;
      this.#indexes.add(indexKey(end - 1));
      const covered = numbers.filter((number) => number < end && number >= end - INDEXED_POINTS);
      if (covered.length > 0) return writeIndex(this.#place, covered, this.#heads);
    }
  }

  /**
   * Only if the latest point was confirmed. Every later writer descends from it, so a deletion does no harm
   * however late it arrives. A point expires `retain` after the next one was taken: until then it is the store's state.
   */
  async step(now: number, needed: ReadonlySet<string>): Promise<void> {
    if (this.#retain === Infinity) return;
    const cutoff = now - this.#retain;
    const [, second] = await this.#oldest(2, now);
    if (second !== undefined && second.createdAt > cutoff - Math.min(this.#retain / 10, SLACK_MAX)) return;
    const oldest = await this.#oldest(POINTS_AT_ONCE, now);
    const released = new Set<string>();
    // The last point of a fenced writer may release what its successor needs, so only ancestors count.
    const last = oldest.findLast((facts) => facts !== undefined);
    const ancestors = new Set([last?.point]);
    for (const facts of oldest.toReversed()) if (ancestors.has(facts?.point)) ancestors.add(facts?.previous);
    let expired = 0;
    for (const [index, facts] of oldest.entries()) {
      if (facts === undefined) continue;
      if (facts.createdAt > cutoff || (facts === last && index < this.#numbers.length - 1)) break;
      expired = index;
      if (ancestors.has(facts.point)) for (const key of facts.released) released.add(key);
    }
    if (expired === 0) return;
    // First the points: one whose objects are gone must not be found.
    await this.#delete(this.#numbers.slice(0, expired).map(backupKey));
    // A copy that was made of a running store may be older than its lineage says, and need released keys again.
    await this.#delete([...released].filter((key) => !needed.has(key)));
    for (const number of this.#numbers.splice(0, expired)) this.#facts.delete(number);
    const first = oldest[expired];
    this.#facts.set(this.#numbers[0] as number, first && { ...first, released: [] });
    const emptied = [...this.#indexes].filter((key) => key < indexKey(this.#numbers[0] as number));
    await this.#delete(emptied);
    for (const key of emptied) this.#indexes.delete(key);
  }

  async #oldest(count: number, now: number): Promise<(Facts | undefined)[]> {
    const numbers = this.#numbers.slice(0, count);
    await sideBySide(numbers, async (number) => {
      const facts = this.#facts.has(number) ? this.#facts.get(number) : await this.#read(number);
      // A clock that was far ahead must not stop the pruning until then.
      this.#facts.set(number, facts && { ...facts, createdAt: Math.min(facts.createdAt, now) });
    });
    return numbers.map((number) => this.#facts.get(number));
  }

  async #read(number: number): Promise<Facts | undefined> {
    try {
      const head = await readHead(this.#place, number);
      const { previous, released } = await loadPoint(this.#place.objects, head);
      return { previous, released, point: head.point, createdAt: head.createdAt };
    } catch (error) {
      if (!isMillraceError(error) || error.kind !== 'not-found') unlessCorrupt(error);
      return undefined;
    }
  }

  async #delete(keys: readonly string[]): Promise<void> {
    if (keys.length === 0) return;
    const { error } = await checkedDelete(this.#place.objects, keys);
    if (error !== undefined) throw error;
  }
}
