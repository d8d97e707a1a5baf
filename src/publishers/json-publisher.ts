/** A publisher whose values are JSON. */
import { refuseOptions } from '../errors/option-names.ts';
import type { RecordList, RecordOptions } from '../record/record-input.ts';
import { checkPublishingId } from './publisher-call.ts';
import type { LastIdOptions, Published, Publisher } from './publisher.ts';
import { type JsonInput, jsonInput, storedValue } from '../record/json-input.ts';

/** A record of `JsonPublisher.appendMany`, under its publishing id. */
export type JsonPublishedInput<T> = JsonInput<T> & {
  /** From 0, rising from record to record; gaps are allowed. */
  readonly publishingId: number;
};

/**
 * The JSON view of a publisher, returned by `stream.json().publisher(reference)`. The view and the plain publisher
 * share their publishing ids.
 */
export class JsonPublisher<T> {
  /** The name that its ids are stored under. */
  readonly reference: string;
  readonly #publisher: Publisher;

  /** @internal */
  constructor(publisher: Publisher) {
    this.reference = publisher.reference;
    this.#publisher = publisher;
  }

  /**
   * Appends `value` as JSON unless its id is a duplicate, like `Publisher.append`. If `options` has a key, the values
   * `null` and `TOMBSTONE` write a tombstone.
   */
  async append(publishingId: number, value: T, options?: RecordOptions): Promise<Published> {
    checkPublishingId(publishingId);
    let text: string | null;
    try {
      text = storedValue(value, options);
    } catch (error) {
      // The id is noted as refused. Otherwise a retry would pass for a duplicate once a higher id is stored.
      this.#publisher.refused([publishingId], error);
      throw error;
    }
    return this.#publisher.append(publishingId, text, options);
  }

  /** Appends many JSON values or tombstones, with one answer for each, like `Publisher.appendMany`. */
  appendMany(records: RecordList<JsonPublishedInput<T>>): Promise<Published[]> {
    return this.#publisher.appendEach(records, jsonInput, undefined, arguments[1]);
  }

  /** The highest id published so far, or `undefined`. See `Publisher.lastPublishingId`. */
  lastPublishingId(options?: LastIdOptions): Promise<number | undefined> {
    return this.#publisher.lastPublishingId(options);
  }

  /** Gives up the records refused so far, so that higher ids are accepted at once. See `Publisher.skipRefused`. */
  skipRefused(): void {
    refuseOptions('skipRefused', arguments[0]);
    this.#publisher.skipRefused();
  }
}
