/**
 * A database that is not UTF8 refuses a statement with a character that it lacks. That fails only the call with the
 * name, except for a batch, which shares its commit with others: its consumers are tried out first.
 */
import type { LRUCache } from 'lru-cache';
import { lru } from '../../base/lru.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { BatchPart } from '../../coordinator/batches.ts';
import type { BatchCommit, BatchCommitAnswer } from '../../coordinator/coordinator.ts';
import type { Database } from './database.ts';

/** SQL_ASCII stores the bytes that it is given. */
const COMPLETE = ['UTF8', 'SQL_ASCII'];
const UNTRANSLATABLE = 'SQLSTATE 22P05';
const REFERENCES_REMEMBERED = 10_000;

/** `undefined` for a database that takes all text. */
export async function limitedEncoding(database: Database): Promise<LimitedEncoding | undefined> {
  const text = `SELECT current_setting('server_encoding') AS encoding`;
  const [row] = await database.read((session) => session.rows<{ encoding: string }>(text));
  return row === undefined || COMPLETE.includes(row.encoding) ? undefined : new LimitedEncoding(database);
}

export class LimitedEncoding {
  readonly #database: Database;
  readonly #storable: LRUCache<string, true> = lru(REFERENCES_REMEMBERED);

  constructor(database: Database) {
    this.#database = database;
  }

  /** A store without that option opens. */
  refuseInline(): never {
    const message = 'the database of a store with diskless.inline must have the encoding UTF8: move the store to one';
    throw new MillraceError('ERR_MILLRACE_REFUSED', message, { details: { reason: 'encoding' } });
  }

  /** A batch that cannot be stored gets a condition that never holds, so that a replay refuses it too. */
  async commit(
    object: BatchCommit,
    send: (object: BatchCommit) => Promise<BatchCommitAnswer>,
  ): Promise<BatchCommitAnswer> {
    const errors: (Error | undefined)[] = [];
    for (const parts of object.batches) errors.push(await this.#errorOf(parts));
    const batches = object.batches.map((parts, index) => {
      return errors[index] ? parts.map((part) => ({ ...part, offsets: undefined, expectedOffset: -1 })) : parts;
    });
    const answer = await send({ ...object, batches });
    const explained = answer.batches.map((batch, index) => {
      const error = errors[index];
      return error && batch.refusal ? { ...batch, refusal: { ...batch.refusal, error } } : batch;
    });
    return { ...answer, batches: explained };
  }

  async #errorOf(parts: readonly BatchPart[]): Promise<Error | undefined> {
    const references = parts.flatMap(({ offsets }) => [...(offsets?.keys() ?? [])]);
    const untried = references.filter((reference) => /\P{ASCII}/u.test(reference) && !this.#storable.get(reference));
    try {
      if (untried.length > 0) await this.#database.read((session) => session.rows('SELECT $1 IS NULL', [untried]));
    } catch (error) {
      if (isMillraceError(error) && error.details['reason'] === UNTRANSLATABLE) return error;
      throw error;
    }
    for (const reference of untried) this.#storable.set(reference, true);
    return undefined;
  }
}
