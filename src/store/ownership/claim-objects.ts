/** Lists, reads and writes the claims of one store at one location. */
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { lostUploadAsOutage } from '../../object/object-errors.ts';
import type { ObjectEntry, ObjectStore, ObjectWriter } from '../../object/object-store.ts';
import { ANCHOR_NAME, type Claim, CLAIM_BYTES_MAX, decodeClaim, generationOf } from './claim-format.ts';

/** A claim that is listed may be replaced before it is read. */
const SURVEYS_MAX = 5;

export interface Listing {
  /** In key order: the last one counts. */
  readonly claims: readonly ObjectEntry[];
  readonly anchor: ObjectEntry | undefined;
  /** The other keys, which shared stores that own nothing have left. */
  readonly notes: readonly string[];
}

export interface Survey extends Listing {
  /** `undefined` without claims, and if the last one is corrupt. */
  readonly latest: Claim | undefined;
}

export async function listClaims(objects: ObjectStore, prefix: string): Promise<Listing> {
  const claims: ObjectEntry[] = [];
  const notes: string[] = [];
  let anchor: ObjectEntry | undefined;
  // In an outage a custom store may return a rejection in place of a listing, which must not go unhandled.
  for await (const entry of await Promise.resolve(objects.list(prefix))) {
    if (!entry.key.startsWith(prefix)) continue;
    if (entry.key === prefix + ANCHOR_NAME) anchor = entry;
    else if (generationOf(entry.key) > 0) claims.push(entry);
    else notes.push(entry.key);
  }
  return { claims: claims.sort((left, right) => (left.key < right.key ? -1 : 1)), anchor, notes };
}

/** One request where the latest claim is `known`, otherwise two. */
export async function surveyClaims(objects: ObjectStore, prefix: string, known: Claim | undefined): Promise<Survey> {
  for (let surveys = 0; surveys < SURVEYS_MAX; surveys += 1) {
    const listing = await listClaims(objects, prefix);
    const entry = listing.claims.at(-1);
    if (entry === undefined) return { ...listing, latest: undefined };
    try {
      return { ...listing, latest: entry.key === known?.key ? known : await readClaim(objects, entry) };
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_OBJECT_NOT_FOUND')) throw error;
    }
  }
  throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', `the object store lists a claim in ${prefix} that it lacks`);
}

async function readClaim(objects: ObjectStore, { key, bytes }: ObjectEntry): Promise<Claim | undefined> {
  const claim = bytes > 0 && bytes <= CLAIM_BYTES_MAX ? decodeClaim(await objects.read(key, 0, bytes), key) : undefined;
  return claim?.key === key ? claim : undefined;
}

/** Returns it as the location lists it. */
export async function putAnchor(objects: ObjectStore, prefix: string): Promise<ObjectEntry | undefined> {
  await putOnce(objects, prefix + ANCHOR_NAME, Buffer.from('millrace\n'));
  return (await listClaims(objects, prefix)).anchor;
}

/** An object that exists is left as it is: another process, or an attempt whose answer was lost, has made it. */
export async function putOnce(objects: ObjectStore, key: string, bytes: Uint8Array): Promise<void> {
  let writer: ObjectWriter | undefined;
  try {
    writer = await objects.create(key, undefined, bytes.length);
    await writer.write(bytes);
    await writer.commit();
  } catch (error) {
    await writer?.abort();
    if (!isMillraceError(error, 'ERR_MILLRACE_OBJECT_EXISTS')) throw lostUploadAsOutage(error);
  }
}
