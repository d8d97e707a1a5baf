/**
 * Who may write to a replica's target: the holder of the last term, if its directory has the latest point. The last
 * term is never pruned, so a writer that wakes up late cannot mistake a free number for its turn. A term has the
 * number of its first point, which is above any that may still be on its way, so no point is ever written twice.
 */
import { type BackupPlace, nameOf, readCatalogue, readHead } from '../target/catalogue.ts';
import { type BackupHead, SEGMENT_PREFIX, termKey, termNumber } from '../target/format.ts';
import { isIndexKey } from '../target/head-index.ts';
import { closedKey, historyIn, historyKey, readTerms, standbyKey, standbyTime, type Terms } from '../target/terms.ts';
import { bytesEqual } from '../../base/bytes.ts';
import type { Random } from '../../base/random.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import type { ObjectEntry } from '../../object/object-store.ts';
import { DIRECTORY_MODULE } from '../../object/own-modules.ts';
import type { Lineage } from '../lineage.ts';
import type { StoreEnvironment } from '../../store/config/environment.ts';
import type { ReplicaSettings } from '../../store/config/replica-options.ts';
import type { Target } from './target.ts';

/** Pruning looks for so many of the skipped points. Others are found by the next listing. */
const SKIPPED_PRUNED_MAX = 8;
const WITHDRAWAL_LOOKS = 4;
const WITHDRAWAL_PAUSE = 250;

export type PointHead = BackupHead & { readonly point: string };

/** What a target holds. */
export interface Survey {
  /** Of its points, ascending, with those that former writers may still be uploading. */
  readonly numbers: readonly number[];
  readonly latest: PointHead | undefined;
  /** Keys, ascending. */
  readonly terms: readonly string[];
  /** Keys of the indexes of heads. */
  readonly indexes: readonly string[];
  readonly history: string | undefined;
}

export function randomId(random: Random): string {
  return random.bytes(8).toHex();
}

export class Tenure {
  /** If it is set, a check that finds a later term gives that time to be withdrawn. It hears of the outcome. */
  onRival: ((verdict: Promise<unknown>) => void) | undefined;
  readonly #nonce: string;
  readonly #settings: ReplicaSettings;
  readonly #environment: StoreEnvironment;
  /** The terms that this writer has sent, whatever the answer was. */
  readonly #sent = new Set<string>();
  /** Former writers may still complete these points, but they then find this term, and tell nobody that one is safe. */
  readonly #skipped = new Set<number>();
  #hasTerm = false;
  /** False while the next number may have been used. */
  #isReady = false;
  #hasWritten = false;
  #isStandby = false;
  /** The last term that a standby may replace. A later one's writer may have acknowledged edits without a point yet. */
  #predecessor: string | undefined;

  constructor(environment: StoreEnvironment, settings: ReplicaSettings) {
    this.#nonce = randomId(environment.random);
    this.#settings = settings;
    this.#environment = environment;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  /** Whether a term of this writer may be in the target. */
  get hasTried(): boolean {
    return this.#sent.size > 0;
  }

  /** Whether `leave` has anything to do. */
  get isPresent(): boolean {
    return this.#isStandby || this.#isReady;
  }

  /** Asks the holder to send no point for upkeep alone, which would leave this store behind. */
  async standBy(target: Target): Promise<void> {
    if (!this.#isStandby) await target.writeNote(standbyKey(this.#nonce));
    this.#isStandby = true;
  }

  seesStandby({ notes }: Terms): boolean {
    return notes.some((note) => this.#isOfOtherStandby(note));
  }

  /** The first term is refused if another term follows these. */
  succeed({ last }: Terms): void {
    this.#predecessor = last?.key ?? '';
  }

  /** Throws `ERR_MILLRACE_NOT_OWNER` if another writer is ahead of this directory. */
  refuseBehind(place: BackupPlace, { latest, terms }: Pick<Survey, 'latest' | 'terms'>, lineage: Lineage): void {
    if (latest !== undefined && !lineage.has(latest.point))
      throw notOwner(place, `has point ${latest.number}, which this copy of the store lacks`);
    const predecessor = this.#predecessor;
    if (predecessor !== undefined && terms.some((key) => key > predecessor && !key.includes(this.#nonce)))
      throw notOwner(place, 'was taken over by another writer');
  }

  /** Changes nothing. Refuses a target that holds anything but a replica. `storeId` is absent before a restore. */
  async survey(place: BackupPlace, storeId?: Uint8Array): Promise<Survey> {
    // Pruning would take that store's segments for leftovers.
    for await (const { key } of place.objects.list('owners/'))
      throw foreign(place, `the objects of a store, as ${key} shows`);
    const { numbers: listed, terms, sizes } = await readCatalogue(place.objects);
    const [indexes, history] = [[...sizes.keys()].filter(isIndexKey), historyIn(sizes.keys())];
    const skipped = [...this.#skipped].slice(-SKIPPED_PRUNED_MAX);
    const numbers = [...new Set([...listed, ...skipped])].sort((left, right) => left - right);
    const number = listed.findLast((each) => !this.#skipped.has(each));
    if (number === undefined) {
      if (terms.length === 0) await refuseSegments(place);
      return { numbers, terms, indexes, history, latest: undefined };
    }
    const { point, ...head } = await readHead(place, number);
    if (point === undefined) throw foreign(place, 'backups that were taken with backup()');
    if (storeId !== undefined && !bytesEqual(head.storeId, storeId)) throw ofOtherStore(place, head);
    return { numbers, terms, indexes, history, latest: { ...head, point } };
  }

  /** Fences every other writer. The result has all that they were ever told is replicated. */
  async #takeTerm(place: Target, storeId: Uint8Array, before: Survey): Promise<Survey> {
    const number = freeNumber(before);
    const term = termKey(number, this.#nonce, storeId.toHex(), this.#settings);
    this.#sent.add(term);
    await place.writeNote(term);
    this.#hasTerm = true;
    const survey = await this.survey(place, storeId);
    const terms = this.#formerOf(place, survey.terms);
    // Another writer went on meanwhile. It is fenced now.
    if (freeNumber({ ...survey, terms }) > number) return this.#takeTerm(place, storeId, survey);
    const isNamed = survey.latest === undefined ? survey.history?.includes(this.#nonce) : survey.history !== undefined;
    if (isNamed !== true) await place.writeNote(historyKey(term));
    const superseded = terms.filter((key) => this.#sent.has(key));
    if (superseded.length > 0)
      for (const key of await place.objects.delete(superseded).catch(() => [])) this.#sent.delete(key);
    const last = survey.numbers.at(-1) ?? 0;
    const skipped = Array.from({ length: number - last - 1 }, (_, index) => last + 1 + index);
    for (const each of skipped) this.#skipped.add(each);
    this.#isReady = true;
    return { ...survey, numbers: [...survey.numbers, ...skipped.slice(-SKIPPED_PRUNED_MAX)] };
  }

  /** Takes a term in the target unless this writer has before. Throws `ERR_MILLRACE_NOT_OWNER` if it may not write. */
  async enter(place: Target, storeId: Uint8Array, lineage: Lineage): Promise<Survey> {
    const unlessBehind = (survey: Survey): Survey => {
      this.refuseBehind(place, survey, lineage);
      return survey;
    };
    if (this.#hasTerm) await this.check(place);
    try {
      const survey = unlessBehind(await this.survey(place, storeId));
      if (this.#hasTerm) this.#formerOf(place, survey.terms);
      else if (survey.latest === undefined && this.#sent.size === 0) questionEmpty(place, survey, storeId, lineage);
      // After a crash, the directory must not wait for its own term.
      if (!this.#isReady && survey.latest !== undefined) await lineage.add(this.#nonce, survey.latest.point);
      return this.#isReady ? survey : unlessBehind(await this.#takeTerm(place, storeId, survey));
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_NOT_OWNER') || isMillraceError(error, 'ERR_MILLRACE_FOREIGN_FILE'))
        await this.withdraw(place);
      throw error;
    }
  }

  /** Throws unless this writer still holds the last term. */
  async check(place: BackupPlace): Promise<Terms> {
    const terms = await readTerms(place);
    if (this.onRival === undefined || !this.#isContested(terms)) return this.#unlessLost(place, terms);
    const verdict = this.#outwaitRival(place);
    this.onRival(verdict);
    return verdict;
  }

  /** A rival that fails to take a term withdraws it, and a store must not stop for that. */
  async #outwaitRival(place: BackupPlace): Promise<Terms> {
    for (let looks = 1; ; looks += 1) {
      await this.#environment.timers.sleep(WITHDRAWAL_PAUSE);
      const terms = await readTerms(place);
      if (looks === WITHDRAWAL_LOOKS || !this.#isContested(terms)) return this.#unlessLost(place, terms);
    }
  }

  /** A rival that has won deletes this writer's term after its first point. */
  #isContested({ keys, last }: Terms): boolean {
    return !this.#sent.has(last?.key ?? '') && keys.some((key) => this.#sent.has(key));
  }

  #unlessLost(place: BackupPlace, terms: Terms): Terms {
    this.#formerOf(place, terms.keys);
    return terms;
  }

  /** Writes a point, and then does as `check`: every later writer descends from that point. */
  async commit(place: BackupPlace, write: () => Promise<void>): Promise<Terms> {
    this.#hasWritten = true;
    this.#predecessor = undefined;
    // A request that fails may still arrive, and must not overwrite a later point.
    this.#isReady = false;
    await write();
    this.#isReady = true;
    this.#skipped.clear();
    return this.check(place);
  }

  /** After a confirmed point, with its terms. Never rejects: what stays, as without permission, does no harm. */
  async tidy({ objects }: BackupPlace, { keys, notes }: Terms, now: number): Promise<void> {
    const over = [...keys.slice(0, -1), ...notes.filter((note) => !this.#isOfOtherStandby(note)).map(({ key }) => key)];
    this.#isStandby = false;
    // A policy that is limited to a prefix forbids the search for the uploads of killed writers.
    if (keys.length > 1) await Promise.allSettled([objects.removeUnfinished(now)]);
    if (over.length > 0) await Promise.allSettled([objects.delete(over)]);
  }

  /** Tells the next writer that it need not wait. A later point needs a new term. Never rejects. */
  async leave(target: Target): Promise<void> {
    const [wasStandby, wasReady] = [this.#isStandby, this.#isReady];
    this.#isStandby = this.#isReady = false;
    await Promise.allSettled([
      wasStandby && target.objects.delete([standbyKey(this.#nonce)]),
      wasReady && this.check(target).then(({ last }) => last && target.writeNote(closedKey(last.key))),
    ]);
  }

  #isOfOtherStandby({ key, modifiedAt }: ObjectEntry): boolean {
    const isFresh = Math.abs(this.#environment.clock.now() - modifiedAt) < standbyTime(this.#settings.retain);
    return isFresh && key.endsWith('.standby') && key !== standbyKey(this.#nonce);
  }

  /** Lets the former writer go on, if this one has sent no point. Never rejects. */
  async withdraw({ objects }: BackupPlace): Promise<void> {
    if (this.#sent.size === 0 || this.#hasWritten) return;
    await Promise.allSettled([objects.delete([...this.#sent])]);
    this.#sent.clear();
    this.#skipped.clear();
    this.#hasTerm = this.#isReady = false;
  }

  #formerOf(place: BackupPlace, terms: readonly string[]): string[] {
    const last = terms.at(-1) ?? '';
    if (this.#sent.has(last)) return terms.slice(0, -1);
    if ([...this.#sent].some((own) => last > own)) throw notOwner(place, 'was taken over by another writer');
    throw gone(place, 'reopen the store');
  }
}

/** Above the first point of every term, and above the one that may follow the latest point. */
function freeNumber({ numbers, terms }: Survey): number {
  return Math.max(termNumber(terms.at(-1)), (numbers.at(-1) ?? -1) + 1) + 1;
}

/** Pruning would delete them. */
async function refuseSegments(place: BackupPlace): Promise<void> {
  for await (const { key } of place.objects.list(SEGMENT_PREFIX))
    throw foreign(place, `no point but ${key}, of another store or of a backup`);
}

/** A bucket that answers is there, but an empty directory may be what an unmounted volume has left. */
function questionEmpty(place: BackupPlace, { terms }: Survey, storeId: Uint8Array, lineage: Lineage): void {
  const begins = (why: string): void =>
    warn('MILLRACE_REPLICA_EMPTY', `a new replica begins in ${nameOf(place.descriptor)}, ${why}`);
  if (terms.length > 0) {
    if (!terms.some((key) => key.includes(storeId.toHex())))
      begins('where the first upload of another store never finished: nothing of that store can be restored');
  } else if (lineage.isOfTarget && place.descriptor.module === DIRECTORY_MODULE)
    throw gone(place, `delete ${lineage.path}`);
  else if (lineage.exists)
    begins('which is empty though the store has had one: check the target unless you meant that');
}

function gone({ descriptor }: BackupPlace, remedy: string): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_BACKUP_NOT_FOUND',
    `${nameOf(descriptor)} no longer holds the replica: mount it or bring it back, or ${remedy} to start a new one`,
  );
}

function foreign({ descriptor }: BackupPlace, what: string): MillraceError {
  const message = `${nameOf(descriptor)} holds ${what}: a new replica must have an empty target of its own`;
  return new MillraceError('ERR_MILLRACE_FOREIGN_FILE', message);
}

export function ofOtherStore(place: BackupPlace, { storeId }: Pick<BackupHead, 'storeId'>): MillraceError {
  return foreign(
    place,
    `the replica of another store, ${storeId.toHex()}, which a start on an empty directory restores`,
  );
}

function notOwner({ descriptor }: BackupPlace, what: string): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_NOT_OWNER',
    `this store is not replicated, because ${nameOf(descriptor)} ${what}: if its directory has records ` +
      'that the target lacks, keep it, and copy them out with "millrace read"',
  );
}
