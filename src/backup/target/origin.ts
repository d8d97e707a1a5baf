/**
 * Where the WAL of a backup ended, if the backup has records that their writer had not flushed. It is an object whose
 * key says it all, because the head has no field for it. See `docs/internals/formats/backup.md`.
 */
import { backupKey, type BackupHead } from './format.ts';

export interface Origin {
  readonly history: string;
  /** The one that wrote the last block. */
  readonly session: string;
  readonly blocks: number;
}

/** What a store knows of the writers of its WAL. */
export interface Ancestry {
  /** For the backup that is being taken. */
  readonly origin: Origin | undefined;
  /** Whether the store's WAL had all those blocks; `undefined` if that is not known. */
  hasPassed(origin: Origin): boolean | undefined;
}

type Owner = Pick<BackupHead, 'number' | 'createdAt'>;

const PATTERN = /^backups\/([0-9]{16})-[0-9]+-([0-9a-f]+)-([0-9a-f]+)-([0-9]+)\.origin$/;

export function originKey(owner: Owner, { history, session, blocks }: Origin): string {
  return `${prefixOf(owner)}${history}-${session}-${blocks}.origin`;
}

export function findOrigin(keys: Iterable<string>, owner: Owner): Origin | undefined {
  const prefix = prefixOf(owner);
  const [key = '', other] = [...keys].filter((each) => each.startsWith(prefix));
  const [, , history, session, blocks] = PATTERN.exec(key) ?? [];
  if (history === undefined || session === undefined || other !== undefined) return undefined;
  return { history, session, blocks: Number(blocks) };
}

/** The keys of origins that belong to none of these backups. */
export function otherOrigins(keys: Iterable<string>, numbers: readonly number[]): string[] {
  const kept = new Set(numbers);
  return [...keys].filter((key) => PATTERN.test(key) && !kept.has(Number(PATTERN.exec(key)?.[1])));
}

/** The time tells it from the origin that a failed backup of the same number has left. */
function prefixOf({ number, createdAt }: Owner): string {
  return backupKey(number).replace(/\.backup$/, `-${Math.trunc(createdAt)}-`);
}
