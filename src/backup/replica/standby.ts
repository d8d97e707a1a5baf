/**
 * A store with a replica until it has taken a term in its target. It notices when another writer goes on, prunes, and
 * keeps hold of segments in a location that is still its predecessor's.
 */
import { copyAll } from '../target/copier.ts';
import type { CopyJob } from '../target/copy-job.ts';
import { SEGMENT_PREFIX, termNumber } from '../target/format.ts';
import { loadPoint, pieceKey } from '../target/point-format.ts';
import { closedKey, standbyTime, writerOf } from '../target/terms.ts';
import { bytesEqual } from '../../base/bytes.ts';
import type { Lineage } from '../lineage.ts';
import { ANCHOR_NAME, claimPrefix } from '../../store/ownership/claim-format.ts';
import { mayBeRefusal } from '../../store/ownership/ownership.ts';
import { Pruner } from './pruner.ts';
import { isVacant, lookAgain, type Origin, type Sight } from './sight.ts';
import { type ReplicaSource, segmentsOf } from './source.ts';
import type { Target } from './target.ts';
import type { Survey, Tenure } from './tenure.ts';

export interface StandbyParts {
  readonly source: ReplicaSource;
  readonly target: Target;
  readonly tenure: Tenure;
  readonly lineage: Lineage;
  readonly origin: Origin;
  readonly retain: number;
}

export class Standby {
  /** Makes it look at the target next time, although it was alone. */
  isProbed: boolean = false;
  readonly #parts: StandbyParts;
  /** Monotonic. */
  readonly #since: number;
  #sight: Sight | undefined;
  #prune: ((now: number) => Promise<void>) | undefined;

  constructor(parts: StandbyParts, sight: Sight | undefined) {
    this.#parts = parts;
    this.#since = parts.source.environment.clock.monotonic();
    this.#sight = sight;
    if (sight !== undefined) parts.tenure.succeed(sight.terms);
  }

  /** Whether others have stopped making allowance for it. */
  get isOld(): boolean {
    return this.#parts.source.environment.clock.monotonic() - this.#since >= standbyTime(this.#parts.retain);
  }

  /** Whether taking a term would replace nobody, as far as the last look tells. */
  get isAlone(): boolean {
    const [sight, { lineage, origin, tenure }] = [this.#sight, this.#parts];
    return sight !== undefined && isVacant(sight, lineage, origin) && !tenure.seesStandby(sight.terms);
  }

  /** Whether the last writer has closed its store, and no other standby is open. */
  get isSuccessor(): boolean {
    return this.#sight?.terms.isClosed === true && this.isAlone;
  }

  /** Owns the objects of a writer that has closed its store. Never rejects: the next look tries again. */
  async adopt(): Promise<void> {
    const { last, notes = [] } = this.#sight?.terms ?? {};
    const closed = last && notes.find(({ key }) => key === closedKey(last.key));
    if (closed !== undefined)
      await this.#parts.source.inheritance?.guard.adopt(closed.modifiedAt).catch(() => undefined);
  }

  /**
   * Whether the store should take a term in the target without an edit: because that `lacks` its `point`, or because it
   * `wants` to and is alone. Throws `ERR_MILLRACE_NOT_OWNER` if another writer has gone on.
   */
  async shouldTakeTerm(point: string | undefined, wants: boolean, lacks: () => void): Promise<boolean> {
    const { target, tenure, lineage, source } = this.#parts;
    const before = this.#sight;
    const sight =
      before !== undefined && this.isAlone && !wants && !this.isProbed
        ? before
        : await lookAgain(target, tenure, before);
    const { terms, latest } = sight;
    this.isProbed = false;
    if (before === undefined) tenure.succeed(terms);
    // The attempt to take a term says what is wrong with another store's target.
    if (latest === undefined || bytesEqual(latest.storeId, source.storeId))
      tenure.refuseBehind(target, { latest, terms: terms.keys }, lineage);
    this.#sight = sight;
    if (point !== undefined && latest?.point !== point) lacks();
    if (terms.last === undefined || latest?.point !== point || (wants && this.isAlone)) return true;
    await tenure.standBy(target);
    await this.adopt();
    if (sight !== before && (!this.isOld || terms.isClosed !== before?.terms.isClosed)) await this.#replaceMissing();
    return false;
  }

  /** It needs no term: every later writer descends from the last term's latest point. */
  async prune(now: number): Promise<void> {
    const { target, tenure, source, retain } = this.#parts;
    const { latest, terms } = this.#sight ?? {};
    if (retain === Infinity || latest === undefined || latest.number < termNumber(terms?.last?.key)) return;
    if (this.#prune === undefined) {
      const survey = await tenure.survey(target, source.storeId);
      if (survey.latest?.point !== latest.point || survey.terms.at(-1) !== terms?.last?.key) return;
      const { snapshot, log, slotGenerations } = await loadPoint(target.objects, latest);
      const needed = new Set([...snapshot, ...log, ...slotGenerations.flatMap(({ pieces }) => pieces)].map(pieceKey));
      for (const { key } of await source.ledger.scan(segmentsOf)) needed.add(key);
      // The last writer may be alive, and keep a longer history.
      const theirs = this.isAlone ? 0 : writerOf(terms?.last?.key ?? '').retain;
      const pruner = new Pruner(target, survey, Math.max(retain, theirs));
      this.#prune = (time) => pruner.step(time, needed);
    }
    await this.#prune(now);
  }

  /**
   * Takes a term in the target, and then claims the objects. A store that begins a new replica replaces nobody, and
   * takes none.
   */
  async takeTerm(): Promise<Survey> {
    const { source, target, tenure, lineage } = this.#parts;
    const { inheritance, storeId } = source;
    // Without its objects it could acknowledge nothing, and must not stop a writer that can.
    await inheritance?.objects.size(claimPrefix(storeId) + ANCHOR_NAME).catch(unlessRefusal);
    const survey = await tenure.enter(target, storeId, lineage);
    await inheritance?.guard.inherit(survey.latest !== undefined).catch(async (error: unknown) => {
      await tenure.withdraw(target);
      throw error;
    });
    if (survey.latest !== undefined) await this.#replaceMissing();
    return survey;
  }

  /** The predecessor's compaction may have deleted segments of the restored point, which the target still has. */
  async #replaceMissing(): Promise<void> {
    const { source, target } = this.#parts;
    const { inheritance, ledger, collector, storeId, objects: to } = source;
    if (inheritance === undefined) return;
    const release = await collector.hold();
    try {
      const missing = new Map((await ledger.scan(segmentsOf)).map((segment) => [segment.key, segment]));
      try {
        for await (const { key } of inheritance.objects.list(SEGMENT_PREFIX)) missing.delete(key);
      } catch (error) {
        unlessRefusal(error);
        for (const key of missing.keys()) if ((await inheritance.objects.size(key)) !== undefined) missing.delete(key);
      }
      const from = target.descriptor;
      const jobs = Array.from(missing.values(), (each): CopyJob => ({ type: 'copy', from, to, storeId, ...each }));
      await copyAll(jobs, target.pool, {});
    } finally {
      release();
    }
  }
}

function unlessRefusal(error: unknown): void {
  if (!mayBeRefusal(error)) throw error;
}
