/**
 * The head of a backup: what it is a backup of, for whoever lists backups without reading them. The image of the
 * coordinator's state follows. See `docs/internals/formats/backup.md`.
 *
 * ```
 *   0 checksum u64      xxh64 of bytes [8, 128)
 *   8 magic u32         "MRBK"
 *  12 version u16       2: a point of a replica, see `point-format.ts`
 *  14 flags u16         bit 0: `hasOnlyCopies`, bit 1: `followsAll`
 *  16 store id 16 B
 *  32 number u64        of the backup, from 1
 *  40 created at i64    by the clock of the store
 *  48 streams u64
 *  56 records u64
 *  64 objects u64
 *  72 object bytes u64
 *  80 image bytes u64
 *  88 slots u32         WAL files of the store; 0: it has no WAL
 *  92 slot bytes u32
 *  96 point u64         xxh64 of what follows the head; 0 in version 1
 * 104 reserved 24 B 0
 * 128 image
 * ```
 */
import { bytesEqual, readInt64, readUint64, viewOf, writeInt64, writeUint64 } from '../../base/bytes.ts';
import { BACKUP_HEAD_VERSIONS } from '../../base/format-versions.ts';
import { xxh64 } from '../../codec/checksum.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { checksumText } from './copy-job.ts';

const BACKUP_MAGIC = 0x4b42524d;
const BACKUP_VERSION = BACKUP_HEAD_VERSIONS.backup;
const POINT_VERSION = BACKUP_HEAD_VERSIONS.point;
export const BACKUP_HEAD_BYTES = 128;
const ONLY_COPIES = 1;
const FOLLOWS_ALL = 2;
const CHECKED_FROM = 8;
const RESERVED_FROM = 104;
const STORE_ID_BYTES = 16;

const HEAD_FIELD = {
  checksum: 0,
  magic: 8,
  version: 12,
  flags: 14,
  storeId: 16,
  number: 32,
  createdAt: 40,
  streams: 48,
  records: 56,
  objects: 64,
  objectBytes: 72,
  imageBytes: 80,
  slots: 88,
  slotBytes: 92,
  point: 96,
} as const;

/** Backups and the objects they share lie in the same place. */
export const BACKUP_PREFIX = 'backups/';
export const TERM_PREFIX = 'backups/terms/';
export const SEGMENT_PREFIX = 'segments/';
const NUMBER_DIGITS = 16;
const PATTERN = /^backups\/([0-9]{16})\.backup$/;

/** `backups/0000000000000001.backup` */
export function backupKey(number: number): string {
  return `${BACKUP_PREFIX}${String(number).padStart(NUMBER_DIGITS, '0')}.backup`;
}

/** The marker of a backup that `keep` does not remove: `backups/0000000000000001.spared` */
export function sparedKey(number: number): string {
  return backupKey(number).replace(/backup$/, 'spared');
}

/** The number in the key of such a marker; `undefined` for anything else. */
export function parseSparedKey(key: string): number | undefined {
  return key.endsWith('.spared') ? parseBackupKey(key.replace(/spared$/, 'backup')) : undefined;
}

/** The number in a key; `undefined` for anything that is not one. */
export function parseBackupKey(key: string): number | undefined {
  const match = PATTERN.exec(key);
  const number = Number(match?.[1]);
  return Number.isSafeInteger(number) && number > 0 ? number : undefined;
}

/** A writer's turn at a replica. Of two with one number, the nonce decides. */
export function termKey(
  number: number,
  nonce: string,
  storeId: string,
  { interval, retain }: { readonly interval: number; readonly retain: number },
): string {
  const times = `${interval}-${Math.min(retain, Number.MAX_SAFE_INTEGER)}`;
  return `${TERM_PREFIX}${String(number).padStart(NUMBER_DIGITS, '0')}-${nonce}-${storeId}-${times}.term`;
}

/** The number in the key of a term; 0 for anything else. */
export function termNumber(key: string | undefined): number {
  return Number(/^backups\/terms\/([0-9]{16})-[0-9a-f-]+\.term$/.exec(key ?? '')?.[1] ?? 0);
}

export interface BackupHead {
  readonly storeId: Uint8Array;
  readonly number: number;
  /** Milliseconds since the epoch. */
  readonly createdAt: number;
  readonly streams: number;
  readonly records: number;
  readonly objects: number;
  readonly objectBytes: number;
  readonly imageBytes: number;
  /** The backup made no segment of its own from the WAL. Versions up to 0.3.0 always say false. */
  readonly hasOnlyCopies: boolean;
  /** No earlier backup is ahead of it, except those that are marked. Versions up to 0.3.0 always say false. */
  readonly followsAll: boolean;
  /** Only of a replica's point: the checksum of what it has in the place of an image. */
  readonly point?: string;
  /** Shape of the WAL; `undefined` without one. */
  readonly wal: { readonly slots: number; readonly slotBytes: number } | undefined;
}

export function encodeHead(head: BackupHead): Uint8Array {
  const bytes = new Uint8Array(BACKUP_HEAD_BYTES);
  const view = viewOf(bytes);
  view.setUint32(HEAD_FIELD.magic, BACKUP_MAGIC, true);
  view.setUint16(HEAD_FIELD.version, head.point === undefined ? BACKUP_VERSION : POINT_VERSION, true);
  view.setBigUint64(HEAD_FIELD.point, BigInt(`0x${head.point ?? 0}`), true);
  view.setUint16(HEAD_FIELD.flags, (head.hasOnlyCopies ? ONLY_COPIES : 0) | (head.followsAll ? FOLLOWS_ALL : 0), true);
  bytes.set(head.storeId, HEAD_FIELD.storeId);
  writeInt64(view, HEAD_FIELD.createdAt, head.createdAt);
  for (const field of ['number', 'streams', 'records', 'objects', 'objectBytes', 'imageBytes'] as const) {
    writeUint64(view, HEAD_FIELD[field], head[field]);
  }
  view.setUint32(HEAD_FIELD.slots, head.wal?.slots ?? 0, true);
  view.setUint32(HEAD_FIELD.slotBytes, head.wal?.slotBytes ?? 0, true);
  view.setBigUint64(HEAD_FIELD.checksum, xxh64(bytes.subarray(CHECKED_FROM)), true);
  return bytes;
}

/** `size`: of the whole object. Throws `ERR_MILLRACE_MANIFEST_CORRUPT`, `ERR_MILLRACE_FORMAT_TOO_NEW`. */
export function decodeHead(bytes: Uint8Array, key: string, size: number): BackupHead {
  const view = viewOf(bytes);
  const sound =
    bytes.length === BACKUP_HEAD_BYTES &&
    view.getUint32(HEAD_FIELD.magic, true) === BACKUP_MAGIC &&
    view.getBigUint64(HEAD_FIELD.checksum, true) === xxh64(bytes.subarray(CHECKED_FROM));
  if (!sound) throw backupCorrupt(key, 0, 'invalid header');
  const version = view.getUint16(HEAD_FIELD.version, true);
  const isPoint = version === POINT_VERSION;
  if (version !== BACKUP_VERSION && !isPoint) throw tooNew(key, version);
  const reservedFrom = isPoint ? RESERVED_FROM : HEAD_FIELD.point;
  const reserved = bytes.subarray(reservedFrom);
  if (!bytesEqual(reserved, new Uint8Array(reserved.length)))
    throw backupCorrupt(key, reservedFrom, 'reserved bytes are not zero');
  const number = (field: keyof typeof HEAD_FIELD): number => readUint64(view, HEAD_FIELD[field]);
  const slots = view.getUint32(HEAD_FIELD.slots, true);
  const head = {
    storeId: bytes.slice(HEAD_FIELD.storeId, HEAD_FIELD.storeId + STORE_ID_BYTES),
    number: number('number'),
    createdAt: readInt64(view, HEAD_FIELD.createdAt),
    streams: number('streams'),
    records: number('records'),
    objects: number('objects'),
    objectBytes: number('objectBytes'),
    imageBytes: number('imageBytes'),
    hasOnlyCopies: (view.getUint16(HEAD_FIELD.flags, true) & ONLY_COPIES) !== 0,
    followsAll: (view.getUint16(HEAD_FIELD.flags, true) & FOLLOWS_ALL) !== 0,
    ...(isPoint && { point: checksumText(view.getBigUint64(HEAD_FIELD.point, true)) }),
    wal: slots === 0 ? undefined : { slots, slotBytes: view.getUint32(HEAD_FIELD.slotBytes, true) },
  };
  if (parseBackupKey(key) !== head.number)
    throw backupCorrupt(key, HEAD_FIELD.number, `it contains backup ${head.number}`);
  if (BACKUP_HEAD_BYTES + head.imageBytes !== size) {
    throw backupCorrupt(key, BACKUP_HEAD_BYTES, `expected ${BACKUP_HEAD_BYTES + head.imageBytes} bytes, found ${size}`);
  }
  return head;
}

export function backupCorrupt(key: string, position: number, what: string): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_MANIFEST_CORRUPT',
    `${key} is corrupt at byte ${position}: ${what}: restore another backup by its number; delete this file to ` +
      'list and create backups again',
    { details: { key, position } },
  );
}

function tooNew(key: string, version: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_FORMAT_TOO_NEW',
    `${key}: format version ${version} is newer than the supported ${POINT_VERSION}: upgrade millrace`,
    { details: { key, version } },
  );
}
