/**
 * Keeps a process from building on commits that the database has lost. A running server loses none, so each message
 * only checks that it has reached a server that is known to have all that this process has seen. Any other server is
 * examined first.
 */
import type { LRUCache } from 'lru-cache';
import type { Clock } from '../../base/clock.ts';
import { lru } from '../../base/lru.ts';
import type { ObjectCommit } from '../../coordinator/coordinator.ts';
import type { WithContent } from '../../coordinator/inline-objects.ts';
import { withValues } from './literals.ts';
import { formerPrimaryError, type Place, rolledBackError, standbyBehindError } from './postgres-errors.ts';
import { readVersion, SCHEMA_VERSION } from './schema-version.ts';
import type { Guard, Session } from './session.ts';
import { findMissing, type Sighting } from './sightings.ts';
import { StandbyLag } from './standby-lag.ts';
import type { Tables } from './tables.ts';

interface Server {
  /** In the order in which this process met them. */
  readonly number: number;
  /** It has every sighting up to this sequence. */
  checked: number;
  isRolledBack: boolean;
}

interface Entry extends Sighting {
  readonly sequence: number;
  readonly serverNumber: number;
}

export const SIGHTINGS_MAX = 16_384;
const SERVERS_MAX = 32;
const UNDEFINED_TABLE = '42P01';
/** Plain SQL cannot raise an error, but asking for a setting that does not exist does, and names it. */
const UNCHECKED = 'millrace.server_has_changed';

export class LostCommitGuard {
  /** Of the answer that `run` has just returned, if it came from a standby that is behind. */
  lag: StandbyLag | undefined;
  readonly #tables: Tables;
  readonly #place: Place;
  readonly #clock: Clock;
  /** Changes with a restart or a promotion, and when a restore replaces the database or its tables. */
  readonly #serverName: string;
  readonly #servers: LRUCache<string, Server> = lru(SERVERS_MAX);
  #entries: Map<string, Entry> = new Map();
  #sequence = 0;
  #serverCount = 0;
  #answering: Server | undefined;
  /** Where the last commit of an object went. */
  #committedOn: Server | undefined;
  /** The first inline commit on that server, which others may have seen on the one before. */
  #repeatedKey: string | undefined;

  constructor(tables: Tables, place: Place, clock: Clock) {
    this.#clock = clock;
    this.#tables = tables;
    this.#place = place;
    this.#serverName = `concat(date_part('epoch', pg_postmaster_start_time()), pg_is_in_recovery(),
      pg_relation_filepath(to_regclass('${tables.streams}')))`;
  }

  /** Runs `work` to its end, on a server that has lost nothing. It is begun again after the server was examined. */
  async run<Answer>(session: Session, work: (session: Session) => Promise<Answer>): Promise<Answer> {
    session.guard = this.#guard(this.#sequence === 0 ? undefined : this.#checkedNames());
    let lag: StandbyLag | undefined;
    const answer = await work(session).catch(async (error: unknown) => {
      // A standby runs the statements behind the guard, which fail if it has yet to replay the upgrade.
      const lacksTable = this.#sequence > 0 && (Object(error) as { readonly code?: unknown }).code === UNDEFINED_TABLE;
      if (!isUnchecked(error) && !lacksTable) throw error;
      lag = await this.#examine(session);
      return work(session).catch((again: unknown) => {
        throw isUnchecked(again) ? new Error('the server changed again while it was examined') : again;
      });
    });
    await session.rollBack();
    this.lag = lag;
    this.#answering = this.#serverOf(session);
    if (this.#sequence === 0) this.#committedOn = this.#answering;
    return answer;
  }

  /** Notes a part of the answer that `run` has just returned. */
  note(sighting: Sighting): void {
    const server = this.#answering;
    if (server === undefined) return;
    const id = `${server.number} ${sighting.streamId}${sighting.isFeed === true ? ' feed' : ''}`;
    const known = this.#entries.get(id);
    if (known !== undefined && !isNews(sighting, known)) return;
    if (server.checked === this.#sequence) server.checked += 1;
    this.#sequence += 1;
    const seenAt = sighting.key === undefined ? (known?.seenAt ?? 0) : this.#clock.now();
    this.#entries.set(id, { ...known, ...sighting, seenAt, sequence: this.#sequence, serverNumber: server.number });
    if (this.#entries.size > SIGHTINGS_MAX) this.#keepNewest();
  }

  /** Sends a commit of this process, and notes it. */
  async commit<Commit extends ObjectCommit & WithContent, Answer>(
    commit: Commit,
    send: (commit: Commit) => Promise<Answer>,
  ): Promise<Answer> {
    const { key, inline } = commit;
    // Only its tombstone shows that a commit was undone and repeated.
    const keepsTombstone = inline !== undefined && inline.answeredKey === this.#repeatedKey;
    const answer = await send(keepsTombstone ? { ...commit, inline: { ...inline, answeredKey: undefined } } : commit);
    if (inline !== undefined && this.#committedOn !== this.#answering) this.#repeatedKey = key;
    this.#committedOn = this.#answering;
    // Nobody repeats a commit that was answered, so any time will do.
    this.note({ streamId: 0, key, committedAt: Number.MAX_SAFE_INTEGER });
    return answer;
  }

  /** A database loses its latest commits: if it has lost an older one, it has lost these too. */
  #keepNewest(): void {
    const entries = [...this.#entries];
    const kept = (['sequence', 'streamId', 'committedAt'] as const).flatMap((rank) => {
      return entries.sort((left, right) => (right[1][rank] ?? 0) - (left[1][rank] ?? 0)).slice(0, SIGHTINGS_MAX / 4);
    });
    this.#entries = new Map(kept);
  }

  #checkedNames(): string[] {
    return [...this.#servers].filter(([, { checked }]) => checked === this.#sequence).map(([name]) => name);
  }

  /** A standby commits nothing, so it may answer: readers that move between standbys leave no errors in their logs. */
  #guard(names: readonly string[] | undefined): Guard {
    const name = this.#serverName;
    if (names === undefined) return { column: () => `${name} AS server`, check: () => undefined };
    // The name is spelled out once, as parsing it is most of the cost. A CASE needs a branch, and no name is empty.
    const known = ['', ...names].map((each) => withValues('WHEN $1 THEN $1', [each])).join(' ');
    const other = `CASE WHEN NOT pg_is_in_recovery() THEN current_setting('${UNCHECKED}') END`;
    return {
      column: () => `CASE ${name} ${known} ELSE ${other} END AS server`,
      check: (role) => {
        if (!names.includes(role?.server ?? '')) throw Object.assign(new Error(UNCHECKED), { code: '42704' });
      },
    };
  }

  async #examine(session: Session): Promise<StandbyLag | undefined> {
    await session.rollBack();
    session.guard = this.#guard(undefined);
    // Before the moment begins: what is seen later may have been committed later.
    const [entries, sequence] = [[...this.#entries.values()], this.#sequence];
    await session.beginMoment();
    const server = this.#serverOf(session);
    const isStandby = session.role?.isStandby === true;
    // It lacks the upgrade, and so tables that the questions below need.
    if ((await readVersion(session, this.#tables)) < SCHEMA_VERSION) {
      if (isStandby) throw standbyBehindError(this.#place);
      server.isRolledBack = true;
    }
    const unchecked = entries.filter((entry) => entry.sequence > server.checked);
    const absent = server.isRolledBack ? [] : await findMissing(session, this.#tables, unchecked, this.#clock.now());
    for (const { sighting, substitute } of absent) Object.assign(sighting, substitute);
    const missing = absent.filter(({ substitute }) => substitute === undefined);
    const lost = missing.filter(({ isReplaced }) => isReplaced || !isStandby);
    server.isRolledBack ||= lost.some(({ sighting }) => isStandby || sighting.serverNumber <= server.number);
    if (server.isRolledBack) throw rolledBackError(this.#place);
    // It lacks only what its successor has committed.
    if (lost.length > 0) throw formerPrimaryError();
    if (missing.length === 0) server.checked = Math.max(server.checked, sequence);
    session.guard = this.#guard([session.role?.server ?? '']);
    // A standby that is behind may yet replay another history, so it answers from the moment that was examined.
    if (!isStandby) await session.rollBack();
    const behind = missing.map(({ sighting }) => sighting);
    return behind.length === 0 ? undefined : new StandbyLag(this.#place, behind);
  }

  #serverOf({ role }: Session): Server {
    const name = role?.server ?? '';
    const server = this.#servers.get(name) ?? { number: this.#serverCount++, checked: 0, isRolledBack: false };
    this.#servers.set(name, server);
    return server;
  }
}

export function isUnchecked(error: unknown): boolean {
  const { code, message } = Object(error) as { readonly code?: unknown; readonly message?: unknown };
  return code === '42704' && String(message).includes(UNCHECKED);
}

/** Another object at the same end is a merge, whose loss would change no record. */
function isNews({ name, key, nextOffset, epoch = 0 }: Sighting, known: Sighting): boolean {
  if (name !== undefined) return name !== known.name;
  if (nextOffset === undefined) return key !== known.key;
  return epoch === known.epoch ? nextOffset > (known.nextOffset ?? -1) : epoch > (known.epoch ?? -1);
}
