/**
 * Asks the coordinator for the last ids of a diskless store's stream, and confirms duplicates before answering them.
 *
 * A process that already knows a higher id answers "duplicate" without comparing records, as a store with a WAL does.
 * That would be wrong for an id that a conflict has refused, whose record may not be stored. So a process *notes* such
 * ids with the coordinator before it reports the conflict, and later also the range of ids that it holds back because
 * of it. PostgreSQL keeps the notes for at least a week, in the table `consumer_stamps`.
 *
 * Before any duplicate is answered, `confirm` asks for the notes and whether the stream still exists, in one query for
 * the calls that arrive together. For a noted id it searches the stream for the original. An equal record confirms the
 * duplicate. Another record or none *refutes* it, and the call is refused. If the search cannot tell, what was found at
 * the time of the conflict decides:
 *
 * - If the id had no record, every process refuses it. The notes keep each publisher's latest 256 ranges of such ids.
 * - If it had another record, only the process that reported the conflict refuses it.
 * - An id that is not refused is a duplicate, unless the search was interrupted: then the call gets a retryable error.
 *
 * If the coordinator fails or takes over 2 s, the call rejects with `ERR_MILLRACE_UNAVAILABLE`. Its fresh records may
 * be stored, and are duplicates in the retry. Until the coordinator answers again, later duplicates of any stream
 * reject at once.
 *
 * Only PostgreSQL's coordinator takes notes. With any other, only the process that reported a conflict knows of it. The
 * same holds for ids that a process held back while the coordinator did not answer.
 */
import { notStored } from '../refused-ids.ts';
import type { Duplicate, IdRange } from '../../tracking/stream-references.ts';
import type { SharedLookups } from '../../coordinator/shared-lookups.ts';
import type { NotedLastPublished } from '../../coordinator/runs.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { OriginalsSearch, type OriginalsSource } from './originals.ts';
import type { WaitLimit } from '../../tracking/wait-limit.ts';

/** The range of ids that were held back after one conflict, as it is noted with the coordinator. */
interface Note {
  readonly key: string;
  ids: IdRange;
  /** The latest write of the note to the coordinator. It is absent if that write has failed. */
  written?: Promise<void> | undefined;
}

let notesMade = 0;

export interface LastIdLookupsHost extends OriginalsSource {
  readonly lookups: SharedLookups;
  readonly waitLimit: WaitLimit;
}

export class LastIdLookups {
  readonly #streamId: number;
  readonly #host: LastIdLookupsHost;
  /** For each publisher, the supposed duplicates that wait for the next search for their originals. */
  readonly #doubted = new Map<string, Duplicate[]>();
  /** The note of each conflict, under the object that stands for the conflict. */
  readonly #notes = new WeakMap<object, Note>();

  constructor(streamId: number, host: LastIdLookupsHost) {
    this.#streamId = streamId;
    this.#host = host;
  }

  ask(reference: string): Promise<NotedLastPublished | undefined> {
    const { coordinator, lookups } = this.#host;
    return lookups.share(`${this.#streamId} ${reference}`, () => coordinator.publisherMark(this.#streamId, reference));
  }

  /**
   * Resolves if the records may be answered as duplicates. For ids that a conflict has refused, it waits for the
   * `earlier` appends, searches for the originals, and rejects if a record is not stored.
   */
  async confirm(reference: string, duplicates: readonly Duplicate[], earlier: Promise<unknown>): Promise<void> {
    const { refusedIds = [], missingIds = [] } = (await this.#askBriefly(reference)) ?? {};
    const doubted = duplicates.filter(
      (each) => each.isRefuted || each.isDoubted || covers(refusedIds, each.publishingId),
    );
    if (doubted.length === 0) return;
    for (const record of doubted) record.isRefuted ||= covers(missingIds, record.publishingId);
    await earlier;
    const waiting = this.#doubted.getOrInsert(reference, []);
    for (const record of doubted) waiting.push(record);
    await this.#host.lookups.share(`originals ${this.#streamId} ${reference}`, () => this.#search(reference));
    const refuted = doubted.find(({ isRefuted }) => isRefuted);
    if (refuted !== undefined) throw notStored(reference, refuted.publishingId);
  }

  /**
   * Adds a range of held-back ids to the conflict's note. Calls that arrive together share one write. Never rejects.
   */
  heldBack(reference: string, [first, last]: IdRange, conflict: object): Promise<void> {
    const note: Note = this.#notes.get(conflict) ?? { key: `note ${(notesMade += 1)}`, ids: [first, last] };
    if (note.written !== undefined && first >= note.ids[0] && last <= note.ids[1]) return note.written;
    this.#notes.set(conflict, note);
    note.ids = [Math.min(first, note.ids[0]), Math.max(last, note.ids[1])];
    const { coordinator, lookups, waitLimit } = this.#host;
    const write = (): Promise<void> =>
      coordinator.noteRefusedIds(this.#streamId, reference, note.ids, []).catch((error: unknown) => {
        // After an error that is not retryable, as from a coordinator that cannot keep notes, do not try again.
        if (!isMillraceError(error) || error.retryable) throw error;
      });
    const failed = (): void => {
      note.written = undefined;
    };
    return (note.written = waitLimit.ask(() => lookups.share(note.key, write), failed).catch(() => undefined));
  }

  async #search(reference: string): Promise<void> {
    const waiting = this.#doubted.get(reference) ?? [];
    this.#doubted.delete(reference);
    const lastPublished = await this.#askBriefly(reference);
    if (lastPublished === undefined) return;
    const parts = ascendingParts(waiting.filter(({ publishingId }) => publishingId <= lastPublished.publishingId));
    const searches = parts.map((part) => new OriginalsSearch(this.#streamId, reference, lastPublished, part));
    await OriginalsSearch.runAll(this.#host, searches);
    for (const [index, { refuted, unknown, wasInterrupted }] of searches.entries()) {
      const ids = new Set(refuted);
      for (const record of parts[index] ?? []) {
        const id = record.publishingId;
        if (ids.has(id) || id < unknown[0] || id > unknown[1]) record.isRefuted = ids.has(id);
        // An interrupted search is worth a retry. If the original is gone for good, the record's verdict stays as it
        // was: unless a conflict has refuted it, it is a duplicate by the last id alone, as in a store with a WAL.
        else if (wasInterrupted && !record.isRefuted) throw unconfirmed(reference, 'the originals could not be read');
      }
    }
  }

  #askBriefly(reference: string): Promise<NotedLastPublished | undefined> {
    return this.#host.waitLimit.ask(
      () => this.ask(reference),
      (cause) => {
        throw unconfirmed(reference, cause);
      },
    );
  }
}

function unconfirmed(reference: string, cause: string): MillraceError {
  const message = `the duplicates of publisher ${JSON.stringify(reference)} cannot be confirmed, so retry: ${cause}`;
  return new MillraceError('ERR_MILLRACE_UNAVAILABLE', message, { details: { reference } });
}

function covers(ranges: readonly IdRange[], id: number): boolean {
  return ranges.some(([from, to]) => id >= from && id <= to);
}

/**
 * Divides the records into as few lists as possible whose ids rise strictly, as a search requires. More than one list
 * is needed if several calls have sent the same id.
 */
function ascendingParts(records: readonly Duplicate[]): Duplicate[][] {
  const parts: Duplicate[][] = [];
  let index = 0;
  let previous = -1;
  for (const record of records.toSorted((left, right) => left.publishingId - right.publishingId)) {
    index = record.publishingId === previous ? index + 1 : 0;
    previous = record.publishingId;
    (parts[index] ??= []).push(record);
  }
  return parts;
}
