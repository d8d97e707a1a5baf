/**
 * Who may write to a replica's target: the holder of the last term, if its directory has the latest point. The last
 * term is never pruned, so a writer that wakes up late cannot mistake a free number for its turn.
 */
import { writeObject } from '../../backup/backup.ts';
import { type BackupPlace, nameOf, readCatalogue, readHead } from '../../backup/catalogue.ts';
import { type BackupHead, SEGMENT_PREFIX, TERM_PREFIX, termKey, termNumber } from '../../backup/format.ts';
import { bytesEqual } from '../../base/bytes.ts';
import type { Random } from '../../base/random.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import type { Lineage } from '../backup/lineage.ts';

export type PointHead = BackupHead & { readonly point: string };

/** What a target holds. */
export interface Survey {
  /** Of its points, ascending, with the one that a former writer may still be uploading. */
  readonly numbers: readonly number[];
  readonly latest: PointHead | undefined;
  /** Keys, ascending. */
  readonly terms: readonly string[];
}

export function randomId(random: Random): string {
  return Buffer.from(random.bytes(8)).toString('hex');
}

export class Tenure {
  readonly #random: Random;
  #term: string | undefined;
  /**
   * The number after the latest point when the term began. The former writer may still complete that point, but it
   * then finds this term, and tells nobody that the point is safe.
   */
  #skipped: number | undefined;
  #hasWritten = false;

  constructor(random: Random) {
    this.#random = random;
  }

  get isClaimed(): boolean {
    return this.#term !== undefined;
  }

  /** Changes nothing. Refuses a target that holds anything but a replica. `storeId` is absent before a restore. */
  async survey(place: BackupPlace, storeId?: Uint8Array): Promise<Survey> {
    // Pruning would take that store's segments for leftovers.
    for await (const { key } of place.objects.list('owners/'))
      throw foreign(place, `the objects of a store, as ${key} shows`);
    const { numbers: listed, terms } = await readCatalogue(place.objects);
    const skipped = this.#skipped === undefined ? [] : [this.#skipped];
    const numbers = [...new Set([...listed, ...skipped])].sort((left, right) => left - right);
    const number = listed.findLast((each) => each !== this.#skipped);
    if (number === undefined) {
      const isOwn = storeId !== undefined && terms.some((key) => key.includes(hex(storeId)));
      if (!isOwn) await refuseSegments(place);
      return { numbers, terms, latest: undefined };
    }
    const { point, ...head } = await readHead(place, number);
    if (point === undefined) throw foreign(place, 'backups that were taken with backup()');
    if (storeId !== undefined && !bytesEqual(head.storeId, storeId))
      throw foreign(
        place,
        `the replica of store ${hex(head.storeId)}, which restoreIfMissing restores into an empty directory`,
      );
    return { numbers, terms, latest: { ...head, point } };
  }

  /** Fences every other writer. The result has all that they were ever told is replicated. */
  async claim(place: BackupPlace, storeId: Uint8Array, { terms }: Survey): Promise<Survey> {
    const term = termKey(termNumber(terms.at(-1)) + 1, randomId(this.#random), hex(storeId));
    await writeObject(place.objects, term, [Buffer.from('millrace\n')]);
    this.#term = term;
    return this.#surveyHeld(place, storeId);
  }

  /** Claims the target unless this writer has before. Throws `ERR_MILLRACE_NOT_OWNER` if it may not write. */
  async enter(place: BackupPlace, storeId: Uint8Array, lineage: Lineage): Promise<Survey> {
    const unlessBehind = (survey: Survey): Survey => {
      if (survey.latest === undefined || lineage.has(survey.latest.point)) return survey;
      throw notOwner(place, `has point ${survey.latest.number}, which this copy of the store lacks`);
    };
    if (this.isClaimed) await this.check(place);
    try {
      if (this.isClaimed) return unlessBehind(await this.#surveyHeld(place, storeId));
      const survey = unlessBehind(await this.survey(place, storeId));
      if (survey.terms.length === 0 && lineage.exists) warnOfEmpty(place);
      return unlessBehind(await this.claim(place, storeId, survey));
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_NOT_OWNER') || isMillraceError(error, 'ERR_MILLRACE_FOREIGN_FILE'))
        await this.withdraw(place);
      throw error;
    }
  }

  /** Throws unless this writer still holds the last term. Returns the keys of earlier ones. */
  async check(place: BackupPlace): Promise<string[]> {
    const terms: string[] = [];
    for await (const { key } of place.objects.list(TERM_PREFIX)) if (termNumber(key) > 0) terms.push(key);
    const last = terms.sort().pop() ?? '';
    if (last === this.#term) return terms;
    if (last > (this.#term ?? '')) throw notOwner(place, 'was taken over by another writer');
    throw new MillraceError(
      'ERR_MILLRACE_BACKUP_NOT_FOUND',
      `${nameOf(place.descriptor)} no longer holds the replica: bring it back, or reopen the store to start a new one`,
    );
  }

  /** As `check`, after a point was written: every later writer descends from that point. */
  async confirm(place: BackupPlace): Promise<string[]> {
    this.#hasWritten = true;
    return this.check(place);
  }

  /** Lets the former writer go on, if this one has written no point. Never rejects. */
  async withdraw({ objects }: BackupPlace): Promise<void> {
    if (this.#term === undefined || this.#hasWritten) return;
    await Promise.allSettled([objects.delete([this.#term])]);
    this.#term = this.#skipped = undefined;
  }

  async #surveyHeld(place: BackupPlace, storeId: Uint8Array): Promise<Survey> {
    const survey = await this.survey(place, storeId);
    if (this.#skipped !== undefined || this.#hasWritten || survey.terms.length === 1) return survey;
    this.#skipped = (survey.numbers.at(-1) ?? 0) + 1;
    return { ...survey, numbers: [...survey.numbers, this.#skipped] };
  }
}

/** Pruning would delete them. */
async function refuseSegments(place: BackupPlace): Promise<void> {
  for await (const { key } of place.objects.list(SEGMENT_PREFIX))
    throw foreign(place, `no point but ${key}, of another store or of a first upload that never finished`);
}

function warnOfEmpty({ descriptor }: BackupPlace): void {
  warn(
    'MILLRACE_REPLICA_EMPTY',
    `the store has had a replica, but ${nameOf(descriptor)} is empty, so a new one begins there: unless you ` +
      'meant that, check the target and its mount',
  );
}

function foreign({ descriptor }: BackupPlace, what: string): MillraceError {
  const message = `${nameOf(descriptor)} holds ${what}: a new replica must have an empty target of its own`;
  return new MillraceError('ERR_MILLRACE_FOREIGN_FILE', message);
}

function notOwner({ descriptor }: BackupPlace, what: string): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_NOT_OWNER',
    `this store is not replicated, because ${nameOf(descriptor)} ${what}: restore from that target, or give this ` +
      'store a new one',
  );
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
