/**
 * Finds out whether this copy of a store's metadata owns an object location, and claims it. Copies share the store id
 * and the keys of their objects, and each would delete what the other still needs.
 */
import { crypto } from '../../base/built-ins.ts';
import { messageOf } from '../../base/any-error.ts';
import { agree, type Facts } from '../../base/facts.ts';
import type { FileSystem } from '../../base/file-system.ts';
import type { Random } from '../../base/random.ts';
import { tlsFailureOf } from '../../base/tls-failure.ts';
import { ADVICE } from '../../errors/advice.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { ObjectStore } from '../../object/object-store.ts';
import {
  ANCHOR_NAME,
  type Claim,
  claimKey,
  claimPrefix,
  encodeClaim,
  generationOf,
  type Location,
  readOwnerFile,
  writeOwnerFile,
} from './claim-format.ts';
import { type Listing, listClaims, putAnchor, putOnce, type Survey, surveyClaims } from './claim-objects.ts';
import { isBehind, isComplete, isFromAnotherPlace, isFromElsewhere, isRestoredTogether } from './claim-rules.ts';
import type { OwnObjects } from './own-objects.ts';

const NOTHING: Survey = { claims: [], anchor: undefined, notes: [], latest: undefined };
/** A takeover skips a generation, so that it wins against a claim that the former owner renews at the same time. */
const TAKEOVER_STEP = 2;
const ERA_DIGITS = 32;

export interface OwnershipParts {
  readonly fileSystem: FileSystem;
  readonly random: Random;
  readonly storeId: Uint8Array;
  /** Absent in a shared store. */
  readonly directory: string | undefined;
  readonly objects: ObjectStore;
  /** Identifies this copy of the metadata. */
  readonly owner: () => Promise<Facts>;
  readonly location: (stamp: number) => Location;
  /** Identifies the copy of this store that has the location as its own `objects/`, and so needs no claim. */
  readonly resident: () => Facts | undefined;
  /** This process creates the directory. */
  readonly isNew: boolean;
  /** Whether nothing has been stored under the store's id. */
  readonly isBlank: () => Promise<boolean>;
  /** Whether the segments at the location were moved there out of this directory. */
  readonly hasMoved: () => Promise<boolean>;
  readonly own: OwnObjects;
}

/**
 * `held`: the location has a complete claim of this owner. `free`: it may make one. `hidden`: it may not look, and has
 * other proof. `unproven`: another copy may need the objects.
 */
export type Standing = 'held' | 'free' | 'hidden' | 'unproven';

/** A verdict that no further attempt changes: on the format or the server's certificate. */
export function isFinal(error: unknown): boolean {
  if (isMillraceError(error, 'ERR_MILLRACE_REFUSED')) return tlsFailureOf({ code: error.details.reason }) !== undefined;
  return isMillraceError(error, 'ERR_MILLRACE_FORMAT_TOO_NEW');
}

/** Neither a verdict nor an outage: a read-only bucket, a full disk, or a custom store that takes only segments. */
export function mayBeRefusal(error: unknown): boolean {
  return !isFinal(error) && !isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE');
}

export class Ownership {
  readonly #parts: OwnershipParts;
  readonly #prefix: string;
  /** In `OWNER`. */
  #recorded: Claim | undefined;
  /** The latest claim at the location, when it was last seen to be this owner's. */
  #held: Claim | undefined;
  /** The same of any owner's. */
  #seen: Claim | undefined;
  /** Whether this process may make the first claim, for a blank or moved store; `undefined` until that matters. */
  #isFounder: boolean | undefined;
  #doubt: MillraceError | undefined;
  #reason = '';

  constructor(parts: OwnershipParts) {
    this.#parts = parts;
    this.#prefix = claimPrefix(parts.storeId);
    const { fileSystem, directory, isNew } = parts;
    if (isNew) this.#isFounder = true;
    this.#recorded = directory === undefined ? undefined : readOwnerFile(fileSystem, directory, this.#prefix);
  }

  /** `ERR_MILLRACE_NOT_OWNER` with the reason, if the latest check found no proof. */
  get doubt(): MillraceError | undefined {
    return this.#doubt;
  }

  /** The location had a claim of this owner at the latest check. */
  get isHeld(): boolean {
    return this.#held !== undefined && this.#doubt === undefined;
  }

  /** `ERR_MILLRACE_NOT_OWNER` for what only an owner may do, if the latest check found no proof. */
  refusal(what: string = 'does not own its objects'): MillraceError | undefined {
    if (this.#doubt === undefined) return undefined;
    const { code, details } = this.#doubt;
    return new MillraceError(code, `${this.#parts.directory ?? 'this schema'} ${what}, as ${this.#reason}`, {
      details,
    });
  }

  /** Whether `OWNER` was written by this directory. */
  async isRecorded(): Promise<boolean> {
    return this.#recorded !== undefined && agree(this.#recorded.owner, await this.#parts.owner());
  }

  /** Changes nothing. Throws what kept it from looking. */
  async check(): Promise<Standing> {
    let refusal = '';
    const survey = await this.#survey().catch((error: unknown) => {
      refusal = `; listing the location was refused, so correct that first (${messageOf(error)})`;
      return this.#unlessHidden(error);
    });
    const standing = await this.#judge(survey, await this.#parts.owner(), refusal);
    return survey === undefined && standing === 'free' ? 'hidden' : standing;
  }

  /** Makes a new claim, if it has proof. A directory's snapshots and clones fall behind by it. */
  async claim(): Promise<void> {
    const [survey, owner] = [await this.#survey(), await this.#parts.owner()];
    if ((await this.#judge(survey, owner)) === 'unproven') return;
    // What this process cannot know of the owner still holds.
    await this.#publish(survey, { ...this.#held?.owner, ...owner }, 1);
  }

  async takeOver(): Promise<void> {
    const { objects, directory } = this.#parts;
    const listing = await listClaims(objects, this.#prefix).catch((error: unknown) => {
      if (directory === undefined) throw error;
      return this.#unlessHidden(error);
    });
    const owner = await this.#parts.owner();
    try {
      if (listing !== undefined) {
        await this.#publish(listing, owner, TAKEOVER_STEP);
        return;
      }
    } catch (error) {
      if (directory === undefined || listing?.claims.length !== 0 || !mayBeRefusal(error)) throw error;
    }
    // The location keeps no claims, so only `OWNER` stands in the way.
    await this.#recordOnly(owner);
  }

  /**
   * Records the location's latest claim as this directory's own, and changes nothing there. Its former holder keeps the
   * same right until either of them renews it. Without a stamp it is incomplete, so opening renews it.
   * Returns false if it was made after `closedAt`, since its holder is then at work again.
   */
  async adopt(closedAt: number): Promise<boolean> {
    const { objects, owner, location } = this.#parts;
    const listing = await listClaims(objects, this.#prefix).catch((error: unknown) => this.#unlessHidden(error));
    const latest = listing?.claims.at(-1);
    if (latest === undefined || latest.key === this.#recorded?.key) return true;
    // A bucket gives whole seconds.
    if (latest.modifiedAt > closedAt + (closedAt % 1_000 === 0 ? 999 : 0)) return false;
    await this.#record({ key: latest.key, owner: await owner(), location: location(0) });
    return true;
  }

  /** Gives a founder's directory an `OWNER`, which is its proof until the location has a claim. */
  async record(): Promise<void> {
    const owner = await this.#parts.owner();
    if (this.#isFounder === true && this.#recorded === undefined) await this.#recordOnly(owner);
  }

  async #recordOnly(owner: Facts): Promise<void> {
    const { random, location } = this.#parts;
    const key = claimKey(this.#prefix, generationOf(this.#recorded?.key) + 1, random);
    await this.#record({ key, owner, location: location(0) });
  }

  /** Throws the failure of a listing, unless the writer cannot list at all and has only `OWNER` to go by. */
  async #unlessHidden(error: unknown): Promise<undefined> {
    if (this.#held !== undefined || !mayBeRefusal(error)) throw error;
    if (isMillraceError(error, 'ERR_MILLRACE_REFUSED') || isMillraceError(error, 'ERR_MILLRACE_UNSUPPORTED')) return;
    // A custom store's error may mean anything, but no claim is made without an anchor.
    if ((await this.#parts.objects.size(this.#prefix + ANCHOR_NAME)) !== undefined) throw error;
  }

  #survey(): Promise<Survey> {
    return surveyClaims(this.#parts.objects, this.#prefix, this.#seen ?? this.#recorded);
  }

  /** `found` is `undefined` where the location cannot be listed. */
  async #judge(found: Survey | undefined, owner: Facts, refusal = ''): Promise<Standing> {
    const { directory, location, isBlank, hasMoved, own } = this.#parts;
    let survey = found ?? NOTHING;
    if (survey.claims.length === 0 && this.#recorded === undefined && this.#isFounder === undefined) {
      const wasBlank = await isBlank();
      const isMoved = !wasBlank && found !== undefined && (await hasMoved());
      // Another process of a shared store may have claimed the location and written meanwhile.
      if (!wasBlank && found !== undefined) survey = await this.#survey();
      this.#isFounder = wasBlank || isMoved;
    }
    const { claims, latest, anchor, notes } = survey;
    const here = location(anchor?.modifiedAt ?? 0);
    const reason = this.#reasonToDoubt(survey, owner, here);
    this.#seen = latest;
    if (reason === undefined) {
      this.#doubt = undefined;
      if (latest === undefined || this.#isVoid(latest, here)) return 'free';
      this.#held = latest;
      return isComplete(latest, owner, here) ? 'held' : 'free';
    }
    this.#isFounder = false;
    this.#reason = `${reason}${refusal}: ${ADVICE.notOwner}`;
    const message = `${directory ?? 'this schema'} deletes only objects that it has written itself, as ${this.#reason}`;
    const details = directory === undefined ? {} : { directory };
    this.#doubt = new MillraceError('ERR_MILLRACE_NOT_OWNER', message, { details });
    const era = JSON.stringify([directory, owner, claims.at(-1)?.key]);
    await own.enter(crypto().createHash('sha256').update(era).digest('hex').slice(0, ERA_DIGITS), notes);
    return 'unproven';
  }

  #reasonToDoubt({ claims, latest }: Survey, owner: Facts, here: Location): string | undefined {
    const { directory, resident } = this.#parts;
    if (latest === undefined && claims.length > 0) return 'the claim on their location is corrupt';
    const claim = latest ?? this.#recorded;
    if (claim === undefined || this.#isVoid(claim, here)) {
      const residentFacts = resident();
      if (residentFacts !== undefined)
        return agree(residentFacts, owner) ? undefined : 'the others are in the directory of another copy';
      if (claim === undefined)
        return this.#isFounder === true ? undefined : 'nothing shows that it owns their location';
      if (agree(claim.owner, owner) || isFromAnotherPlace(claim, here)) return undefined;
      if (isRestoredTogether(claim, here) && !isBehind(this.#recorded, claim)) return undefined;
    }
    if (!agree(claim.owner, owner)) return 'their location was claimed by another copy, or before a restore';
    if (directory === undefined || !isBehind(this.#recorded, claim)) return undefined;
    return 'a newer state of the store has claimed their location, and this is a snapshot or a clone';
  }

  /** Where this process has seen its own claim, a later one was not copied in. */
  #isVoid(claim: Claim, here: Location): boolean {
    return this.#held === undefined && isFromElsewhere(claim, here);
  }

  /** Whichever step is the last before a crash, the claim that counts is the old one or the one in `OWNER`. */
  async #publish(listing: Listing, owner: Facts, step: number): Promise<void> {
    const { objects, random, location } = this.#parts;
    const anchor = listing.anchor ?? (await putAnchor(objects, this.#prefix));
    // Above the recorded one too: an attempt that seemed to fail may still arrive.
    const generation = Math.max(generationOf(listing.claims.at(-1)?.key), generationOf(this.#recorded?.key)) + step;
    const claim = {
      key: claimKey(this.#prefix, generation, random),
      owner,
      location: location(anchor?.modifiedAt ?? 0),
    };
    await this.#record(claim);
    await putOnce(objects, claim.key, encodeClaim(claim));
    this.#held = this.#seen = claim;
    // Writes may be unconditional: of two copies that claim at once, the listing names the winner.
    const after = await this.#survey();
    const isListed = (after.claims.at(-1)?.key ?? '') >= claim.key;
    if (isListed && (await this.#judge(after, owner)) === 'unproven') return;
    const replaced = after.claims.slice(0, -1).map(({ key }) => key);
    // A new claim ends the era of every note.
    replaced.push(...after.notes);
    if (replaced.length > 0) await objects.delete(replaced).catch(() => []);
  }

  async #record(claim: Claim): Promise<void> {
    const { fileSystem, directory } = this.#parts;
    if (directory === undefined) return;
    const before = this.#recorded;
    // At once, or `record` could put another claim over this one.
    this.#recorded = claim;
    await writeOwnerFile(fileSystem, directory, claim).catch((error: unknown) => {
      if (this.#recorded === claim) this.#recorded = before;
      throw error;
    });
  }
}
