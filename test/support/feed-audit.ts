/** What holds for every feed of a store at rest, whatever its history. */
import assert from 'node:assert/strict';
import type { FeedRecord, Store } from '../../src/index.ts';

export interface Fed {
  readonly position: number;
  readonly stream: string;
  readonly offset: number;
  readonly value: string;
}

export function fedOf({ position, stream, offset, value }: FeedRecord): Fed {
  return { position, stream, offset, value: String(value) };
}

/** Each feed has the records of its streams, once and in offset order. Returns them by feed. */
export async function auditFeeds(store: Store): Promise<Map<string, Fed[]>> {
  const feeds = new Map<string, Fed[]>();
  for (const { name, prefix } of await store.feeds()) {
    const records: Fed[] = [];
    for await (const record of (await store.feed(name)).read()) records.push(fedOf(record));
    assertAscending(
      records.map(({ position }) => position),
      `positions of feed ${name}`,
    );
    let count = 0;
    for (const { name: stream } of await store.streams({ prefix })) {
      const stored: [number, string][] = [];
      for await (const { offset, value } of (await store.stream(stream)).read()) stored.push([offset, String(value)]);
      const fed = records.filter((record) => record.stream === stream).map(({ offset, value }) => [offset, value]);
      assert.deepEqual(fed, stored, `feed ${name} has ${fed.length} records for the ${stored.length} of ${stream}`);
      count += stored.length;
    }
    assert.equal(records.length, count, `feed ${name} has no records of other streams`);
    feeds.set(name, records);
  }
  return feeds;
}

export function assertAscending(numbers: readonly number[], what: string): void {
  const at = numbers.findIndex((number, index) => index > 0 && !(number > numbers[index - 1]!));
  assert.equal(at, -1, `${what}: ${numbers[at]} comes after ${numbers[at - 1]}`);
}

/** All that readers were given of one feed, whose records have unique values. */
export class Sightings {
  readonly #records = new Map<number, string>();
  readonly #positions = new Map<string, number>();

  add({ position, stream, offset, value }: Fed): void {
    const record = `${stream}@${offset} ${value}`;
    assert.equal(this.#records.get(position) ?? record, record, `position ${position} names another record`);
    assert.equal(this.#positions.get(record) ?? position, position, `${stream}@${offset} has moved to ${position}`);
    this.#records.set(position, record);
    this.#positions.set(record, position);
  }
}
