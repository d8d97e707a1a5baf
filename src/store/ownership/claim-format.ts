/**
 * A claim says which copy of a store's metadata owns the store's objects at one location. It is an object there, and
 * a directory keeps its latest one in the file `OWNER`. See `docs/internals/formats/store.md`.
 */
import { join } from 'node:path';
import { attempt } from '../../base/any-error.ts';
import { changeFile } from '../../base/file-changes.ts';
import type { Facts } from '../../base/facts.ts';
import type { FileSystem } from '../../base/file-system.ts';
import { SINGLE_VERSIONS } from '../../base/format-versions.ts';
import type { Random } from '../../base/random.ts';
import { readSmallFileSync } from '../../base/whole-file.ts';
import { flat } from '../../base/write-text.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { OWNER_FILE } from '../directory/paths.ts';

/** Written once. Its modification time tells the location from a copy of it. */
export const ANCHOR_NAME = 'anchor';
export const CLAIM_BYTES_MAX = 16_384;

const VERSION = SINGLE_VERSIONS.claim;
const GENERATION_DIGITS = 12;
const NONCE_BYTES = 6;
const CLAIM_KEY = /^owners\/[0-9a-f]{32}\/([0-9]{12})-[0-9a-f]{12}$/;
const OWNERSHIP_KEY = /^owners\/[0-9a-f]{32}\//;

export interface Location {
  /** A location with other facts is another one. */
  readonly facts: Facts;
  /** Hash of how it was named. One location may have several names. */
  readonly address: string;
  /** The anchor's `modifiedAt`; 0 if unknown. */
  readonly stamp: number;
  /** Hash of the path of the owner's directory, if that is on the same volume. Absent in claims up to 0.3.0. */
  readonly beside?: string;
}

export interface Claim {
  /** Of the claims at a location, the one with the highest key counts. */
  readonly key: string;
  /** Identifies the directory or the coordinator. */
  readonly owner: Facts;
  readonly location: Location;
}

export function claimPrefix(storeId: Uint8Array): string {
  return `owners/${Buffer.from(storeId).toString('hex')}/`;
}

export function claimKey(prefix: string, generation: number, random: Random): string {
  const nonce = Buffer.from(random.bytes(NONCE_BYTES)).toString('hex');
  return `${prefix}${String(generation).padStart(GENERATION_DIGITS, '0')}-${nonce}`;
}

/** From 1; 0 for what is not the key of a claim. */
export function generationOf(key: string | undefined): number {
  return Number(CLAIM_KEY.exec(key ?? '')?.[1] ?? 0);
}

/** Whether the object is a claim, an anchor or a note, of any store. */
export function isOwnershipKey(key: string): boolean {
  return OWNERSHIP_KEY.test(key);
}

export function encodeClaim(claim: Claim): Uint8Array {
  return Buffer.from(flat(`${JSON.stringify({ version: VERSION, ...claim })}\n`));
}

/** `undefined` for a corrupt one. Throws `ERR_MILLRACE_FORMAT_TOO_NEW`. */
export function decodeClaim(bytes: Uint8Array, file: string): Claim | undefined {
  const parsed = attempt((): unknown => JSON.parse(new TextDecoder().decode(bytes)));
  const { version, key, owner, location } = (parsed ?? {}) as Partial<Claim & { version: number }>;
  if (typeof version === 'number' && version > VERSION) {
    throw new MillraceError(
      'ERR_MILLRACE_FORMAT_TOO_NEW',
      `${file}: format version ${version} is newer than the supported ${VERSION}: upgrade millrace`,
      { details: { file, version } },
    );
  }
  const isWhole = version === VERSION && typeof key === 'string' && generationOf(key) > 0;
  return isWhole && isFacts(owner) && isLocation(location) ? { key, owner, location } : undefined;
}

function isFacts(value: unknown): value is Facts {
  return typeof value === 'object' && value !== null && Object.values(value).every((fact) => typeof fact === 'string');
}

function isLocation(value: unknown): value is Location {
  const { facts, address, stamp } = (value ?? {}) as Partial<Location>;
  return isFacts(facts) && typeof address === 'string' && typeof stamp === 'number';
}

/** `undefined` where the file is missing, corrupt or another store's. */
export function readOwnerFile(fileSystem: FileSystem, directory: string, prefix: string): Claim | undefined {
  const path = join(directory, OWNER_FILE);
  const claim = decodeClaim(readSmallFileSync(fileSystem, path, CLAIM_BYTES_MAX), path);
  return claim?.key.startsWith(prefix) === true ? claim : undefined;
}

export function writeOwnerFile(fileSystem: FileSystem, directory: string, claim: Claim): Promise<void> {
  return changeFile(fileSystem, { type: 'replace', path: join(directory, OWNER_FILE), bytes: encodeClaim(claim) });
}
