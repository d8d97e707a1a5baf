/**
 * When a writer checks and claims its ownership: at open, before its first job, and before deletions. One without proof
 * deletes only objects that it has written itself, and so runs only without a deletion deadline.
 */
import { basename, dirname, join } from 'node:path';
import { crypto } from '../../base/built-ins.ts';
import { finishesWithin } from '../../base/bounded-wait.ts';
import type { Announcer } from '../../base/channels.ts';
import { setImmediate } from '../../base/event-loop.ts';
import type { Facts } from '../../base/facts.ts';
import { isOnOneVolume, realPath } from '../../base/node-file-system.ts';
import type { Timers } from '../../base/timers.ts';
import { Turns } from '../../base/turns.ts';
import { isKept } from '../../coordinator/garbage-survey.ts';
import type { Coordinator, Reservation } from '../../coordinator/coordinator.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import type { ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { DIRECTORY_MODULE, S3_MODULE } from '../../object/own-modules.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { Settings } from '../config/options.ts';
import { claimPrefix, type Location } from './claim-format.ts';
import { locationOf } from './claim-rules.ts';
import { hasIdentity, readIdentity, STORE_FILE } from '../directory/identity.ts';
import type { StoreLock } from '../directory/lock.ts';
import type { StorePaths } from '../directory/paths.ts';
import { hasSegmentsOf, isBlank, refuseForeignSegments } from './foreign-segments.ts';
import type { DeletionRights } from './guarded-objects.ts';
import { hasMovedSegments } from './moved-segments.ts';
import { OwnObjects } from './own-objects.ts';
import { isFinal, mayBeRefusal, Ownership, type Standing } from './ownership.ts';

/** Milliseconds that opening and closing wait for the object store to say who owns it. */
const PATIENCE = 5_000;
const CANNOT_ERASE = 'cannot keep a deletion deadline: it does not own its objects';

/** What the guard needs of a store's directory. */
interface GuardedDirectory {
  readonly paths: StorePaths;
  readonly storeId: Uint8Array;
  readonly isNew: boolean;
  /** A reader has neither. */
  readonly lock?: StoreLock;
  readonly reserve?: { lend(work: () => Promise<void>): Promise<void> } | undefined;
}

export interface GuardParts {
  readonly environment: StoreEnvironment;
  readonly settings: Settings;
  readonly coordinator: Coordinator;
  /** Absent in a shared store. */
  readonly directory: GuardedDirectory | undefined;
  /** It was restored from a replica, and leaves the location to its predecessor until `inherit`. */
  readonly isHeir?: boolean | undefined;
}

/** `undefined` for a store that claims nothing: read-only, self-contained, or with metadata that has no identity. */
export async function ownerGuard(
  parts: GuardParts,
  objects: ObjectStore,
  descriptor: ObjectStoreDescriptor,
): Promise<OwnerGuard | undefined> {
  const { environment, settings, coordinator, directory } = parts;
  if (settings.readOnly) return undefined;
  const { fileSystem, random, identify } = environment;
  const { storeId } = directory ?? coordinator;
  let owner = async (): Promise<Facts> => (await coordinator.identity()) ?? {};
  if (directory === undefined) {
    if ((await coordinator.identity()) === undefined) return undefined;
  } else {
    if (identify === undefined || (settings.objects === undefined && isSelfContained(environment, directory)))
      return undefined;
    let facts: Facts = {};
    // A new store has no `STORE` yet. One that is open may be moved, which is for the fence to notice.
    owner = async () => ('inode' in facts ? facts : (facts = identify(join(directory.paths.root, STORE_FILE))));
  }
  const place = { fileSystem, directory: directory?.paths.root, objects };
  const own = new OwnObjects({ ...place, coordinator, prefix: claimPrefix(storeId) });
  const ownership = new Ownership({
    ...place,
    random,
    storeId,
    owner,
    own,
    location: (stamp) => ({
      ...locationOf(descriptor, identify ?? (() => ({})), stamp),
      ...besideOf(descriptor, directory),
    }),
    resident: () => residentOf(environment, descriptor, storeId),
    isNew: directory?.isNew === true,
    isBlank: async () =>
      (await isBlank(coordinator, directory !== undefined)) &&
      !(await hasSegmentsOf(objects, storeId).catch(unlessRefusal)),
    hasMoved: async () =>
      directory !== undefined &&
      hasMovedSegments({ fileSystem, paths: directory.paths, storeId, coordinator, objects }).catch(unlessRefusal),
  });
  return new OwnerGuard(ownership, own, objects, parts);
}

function isSelfContained({ fileSystem }: StoreEnvironment, { paths, storeId }: GuardedDirectory): boolean {
  const kind = fileSystem.statSync(paths.objects)?.kind;
  if (kind !== 'directory') return kind !== 'other';
  return fileSystem.statSync(join(paths.objects, claimPrefix(storeId))) === undefined;
}

function besideOf(
  { module, options }: ObjectStoreDescriptor,
  directory: GuardedDirectory | undefined,
): Pick<Location, 'beside'> {
  const root = directory?.paths.root;
  if (root === undefined || module !== DIRECTORY_MODULE || !isOnOneVolume(root, String(options['root']))) return {};
  return { beside: crypto().createHash('sha256').update(realPath(root)).digest('hex') };
}

function residentOf(
  { fileSystem, identify }: StoreEnvironment,
  { module, options }: ObjectStoreDescriptor,
  storeId: Uint8Array,
): Facts | undefined {
  if (module !== DIRECTORY_MODULE) return undefined;
  const root = realPath(String(options['root']));
  const directory = dirname(root);
  if (basename(root) !== 'objects' || !hasIdentity(fileSystem, directory)) return undefined;
  const isSameStore = Buffer.from(storeId).equals(readIdentity(fileSystem, directory) ?? new Uint8Array());
  return isSameStore ? identify?.(join(directory, STORE_FILE)) : undefined;
}

export class OwnerGuard implements DeletionRights {
  readonly #ownership: Ownership;
  readonly #own: OwnObjects;
  readonly #objects: ObjectStore;
  readonly #coordinator: Coordinator;
  readonly #timers: Timers;
  readonly #takesOver: boolean;
  readonly #mustOwn: boolean;
  readonly #isTemporary: boolean;
  readonly #signal: AbortSignal | undefined;
  readonly #directory: GuardedDirectory | undefined;
  /** A check beside a claim would judge the one before it. */
  readonly #turns = new Turns();
  /** What opening has found out, if anything. Its own deletions go by that, so that it waits only once. */
  #atOpen: Standing | undefined;
  #isOpen = false;
  /** The claim of this process: made, or under way. */
  #claiming: Promise<void> | undefined;
  #announcer: Announcer | undefined;
  #isTold = false;
  /** The doubt of an heir, which neither checks, claims nor deletes. */
  #deferral: MillraceError | undefined;
  #hasAdopted = false;

  constructor(
    ownership: Ownership,
    own: OwnObjects,
    objects: ObjectStore,
    { environment, settings, coordinator, directory, isHeir }: GuardParts,
  ) {
    if (isHeir === true && !settings.takeOver) this.#deferral = deferral();
    this.#ownership = ownership;
    this.#own = own;
    this.#objects = objects;
    this.#coordinator = coordinator;
    this.#timers = environment.timers;
    this.#takesOver = settings.takeOver;
    this.#mustOwn = settings.requireOwner;
    this.#isTemporary = settings.isTemporary;
    this.#signal = settings.signal;
    this.#directory = directory;
  }

  /** Why the store does not count as the owner; `undefined` if it does, or has not found out yet. */
  get doubt(): MillraceError | undefined {
    return this.#deferral ?? this.#ownership.doubt;
  }

  /** An heir that has adopted the claim counts, although its deletions wait for its claim on the replica. */
  get isOwner(): boolean {
    return (this.#hasAdopted ? this.#ownership.doubt : this.doubt) === undefined;
  }

  get isShared(): boolean {
    return this.#directory === undefined;
  }

  get isHeld(): boolean {
    return this.#ownership.isHeld;
  }

  /** Objects with lower numbers must stay, as far as the latest check tells. */
  get keptBelow(): number {
    return this.doubt === undefined ? 0 : this.#own.firstNumber;
  }

  /** Another process of a shared store may have taken over for all. Never rejects. */
  async review(): Promise<void> {
    if (this.#directory === undefined) await this.#check().catch(() => undefined);
  }

  /** What an outage leaves open is settled before the first job or deletion. */
  async admit(descriptor: ObjectStoreDescriptor): Promise<void> {
    if (this.#deferral !== undefined) return;
    await this.#checkAtOpen(descriptor);
    await this.#refuseInDoubt();
    if (await this.#beginsEmpty())
      await refuseForeignSegments(this.#objects, descriptor, this.#coordinator, this.#signal);
  }

  /** A shared store claims its location when it is first opened for writing. A temporary store has lost nothing. */
  async #beginsEmpty(): Promise<boolean> {
    if (this.#directory !== undefined) return this.#directory.isNew && !this.#isTemporary;
    return this.#atOpen !== 'held' && this.#atOpen !== 'unproven' && isBlank(this.#coordinator, true);
  }

  async #refuseInDoubt(): Promise<void> {
    const refusal = this.#ownership.refusal(this.#mustOwn ? undefined : CANNOT_ERASE);
    if (refusal !== undefined && (this.#mustOwn || (await this.#owesErasure()))) throw refusal;
  }

  /** A deadline outlives its stream in the objects that held its records. */
  async #owesErasure(): Promise<boolean> {
    if ((await this.#coordinator.streamRules()).shortestDeadline < Infinity) return true;
    const { keptBelow } = this;
    if ((await this.#coordinator.surveyGarbage(Infinity, keptBelow)).kept.overdue > -Infinity) return true;
    const objects = await this.#coordinator.listObjects({ state: 'committed' });
    return objects.some(({ key, rewriteBy }) => rewriteBy !== undefined && isKept(key, keptBelow));
  }

  /** Why the store takes no new deletion deadline; `undefined` if it does. */
  async deadlineRefusal(): Promise<MillraceError | undefined> {
    await this.review();
    return this.#ownership.refusal(CANNOT_ERASE);
  }

  async #checkAtOpen({ module, options }: ObjectStoreDescriptor): Promise<void> {
    // A new directory is nobody's copy. It only asks an endpoint whose certificate may be of a private authority.
    const hasCertificate = module === S3_MODULE && String(options['endpoint']).startsWith('https:');
    if (this.#takesOver || (this.#directory?.isNew === true && !hasCertificate)) return;
    // In an outage, `OWNER` is the only proof.
    const needsAnswer = this.#mustOwn && this.#directory?.isNew !== true && !(await this.#ownership.isRecorded());
    this.#atOpen = await (needsAnswer ? this.#check() : this.#briefly(this.#check()).catch(unlessFinal));
  }

  /** After `admit`, and before opening changes anything at the location. */
  async establish(): Promise<void> {
    if (this.#directory?.isNew === true) return;
    if (this.#takesOver) {
      const takeOver = (): Promise<void> => this.#ownership.takeOver();
      // Only an owner can make room on a full disk.
      await (this.#claiming = this.#directory?.reserve?.lend(takeOver) ?? takeOver());
      this.#atOpen = 'held';
    } else if (this.#atOpen === 'free') await this.#briefly(this.#claim()).catch(unlessFinal);
    // Only a directory renews a claim that is complete.
    else if (this.#atOpen === 'held' && this.#directory === undefined) this.#claiming = Promise.resolve();
    // Another copy may have claimed the location at the same time.
    if (this.#atOpen !== 'unproven') await this.#refuseInDoubt();
  }

  /** For an heir whose predecessor has closed its store. */
  async adopt(closedAt: number): Promise<void> {
    if (this.#deferral === undefined || this.#hasAdopted) return;
    this.#hasAdopted = await this.#briefly(this.#turns.take(() => this.#ownership.adopt(closedAt)));
  }

  /** Ends an heir's wait. Unless it `takesOver`, it needs proof from now on, as any other store does. */
  async inherit(takesOver: boolean): Promise<void> {
    if (this.#deferral === undefined) return;
    if (takesOver) {
      await this.#turns.take(() => this.#ownership.takeOver());
      this.#claiming = Promise.resolve();
    }
    this.#deferral = undefined;
  }

  /** Never rejects: a store on a full disk opens. */
  async opened(): Promise<void> {
    this.#isOpen = true;
    if (this.#directory !== undefined) await this.#ownership.record().catch(() => undefined);
  }

  /** Call it as `open` resolves: the program has a turn to add its listeners. */
  announceTo(announcer: Announcer): void {
    setImmediate(() => {
      this.#announcer = announcer;
      this.#tell();
    });
  }

  /** Every key that the store writes under is reserved through this. */
  async reserve(call: () => Promise<Reservation>): Promise<Reservation> {
    const note = this.doubt === undefined ? undefined : this.#own.reserving();
    const reservation = await call();
    if (note === undefined) return reservation;
    // Without the note, the next process keeps more than it has to.
    await this.#briefly(note(reservation.keys[0] ?? '')).catch(() => undefined);
    return reservation;
  }

  /** Claims the location, once for each process. A `brief` job does not wait out an outage. */
  beforeJob(brief = false): Promise<void> {
    return brief ? this.#briefly(this.#claim()) : this.#claim();
  }

  /** Rejects unless the location has the store's claim, or takes it now. */
  async requireClaim(moved: string = 'inline objects'): Promise<void> {
    if (!this.#ownership.isHeld) await this.#turns.take(() => this.#ownership.claim());
    if (this.doubt === undefined) return;
    const problem = `${moved} are moved only to a location that the store owns, so check that it is right`;
    throw new MillraceError(this.doubt.code, `${problem}; ${this.doubt.message}`);
  }

  async beforeRemoval(deletes: boolean): Promise<MillraceError | undefined> {
    await this.#checkForRemoval(deletes);
    return this.doubt;
  }

  async ownOf(keys: readonly string[]): Promise<string[]> {
    const classes = await this.#coordinator.classifyKeys(keys);
    return keys.filter((key, index) => classes[index] !== 'unknown' && this.#own.has(key));
  }

  async #checkForRemoval(deletes: boolean): Promise<void> {
    if (this.#deferral !== undefined) return;
    if (!this.#isOpen) {
      if (this.#atOpen === undefined) throw unanswered();
      return;
    }
    const standing = await this.#check();
    // A successor may have adopted the claim of an earlier process.
    const isUnrenewed = standing === 'held' && this.#directory !== undefined && this.#claiming === undefined;
    if (!(standing === 'free' || isUnrenewed) || !deletes) return;
    // An earlier attempt may have failed, and a founder's next process has no other proof.
    this.#directory?.lock?.fence?.check();
    this.#claiming = undefined;
    // A location that is full takes no claim until something is deleted.
    await this.#briefly(this.#claim()).catch(unlessFinal);
  }

  #check(): Promise<Standing> {
    return this.#turns.take(() => this.#ownership.check()).finally(() => this.#tell());
  }

  /** Once for each loss of ownership. A program that listens to nothing would otherwise fill its disk unawares. */
  #tell(): void {
    const { doubt: error } = this.#ownership;
    if (this.#announcer === undefined || this.#isTold === (error !== undefined)) return;
    this.#isTold = error !== undefined;
    if (error === undefined) return;
    if (this.#announcer.isHeard('error')) this.#announcer.tell('error', () => ({ where: 'deletion' as const, error }));
    else warn(error.code, error.message);
  }

  async #claim(): Promise<void> {
    if (this.doubt !== undefined) return;
    this.#claiming ??= this.#turns
      .take(() => this.#ownership.claim())
      .then(() => this.#tell())
      .catch((error: unknown) => {
        // Nobody else is the owner, and the job will speak for itself.
        if (mayBeRefusal(error)) return;
        this.#claiming = undefined;
        throw error;
      });
    await this.#claiming;
  }

  /** The work goes on after the wait for it has ended. */
  async #briefly<T>(work: Promise<T>): Promise<T> {
    if (!(await finishesWithin(work, PATIENCE, this.#timers))) throw unanswered();
    return work;
  }
}

function deferral(): MillraceError {
  const message = 'a store that was restored from its replica deletes no objects before its first change, or compact()';
  return new MillraceError('ERR_MILLRACE_NOT_OWNER', message);
}

function unanswered(): MillraceError {
  return new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'the object store does not answer who owns the objects');
}

function unlessFinal(error: unknown): undefined {
  if (isFinal(error)) throw error;
  return undefined;
}

function unlessRefusal(error: unknown): false {
  if (!mayBeRefusal(error)) throw error;
  return false;
}
