/** `millrace configure` removes records with a new limit only if it has `--yes`. */
import { hash } from 'node:crypto';
import { exactTime } from '../../units/seconds.ts';
import { count, counted, duration, size } from '../command/text.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { Cleanup, ReadFrom, StreamInfo, StreamRecord } from '../../index.ts';
import type { FilterOptions } from '../../internal.ts';
import { COMPACTION_OPTIONS } from '../../limits/compaction-options.ts';
import { MIB } from '../../limits/limits.ts';
import { isEarly } from '../../base/early-time.ts';
import { textBytes } from '../../base/write-text.ts';
import { DURATION_UNITS } from '../../units/quantities.ts';

/** The settings that can remove records. */
interface Limits {
  readonly maxAge?: number | 'none';
  readonly maxBytes?: number | 'none';
  readonly cleanup?: Cleanup;
  readonly minCompactionLag?: number | 'none';
  readonly tombstoneRetention?: number | 'none';
  readonly yes?: true;
}

type SeenRecord = Omit<StreamRecord, 'epoch'>;

/** Reads the stream, wherever it is. */
export type ReadRecords = (
  options: Pick<FilterOptions, 'since' | 'until'> & {
    readonly from: ReadFrom;
    readonly limit: number;
    readonly reverse?: boolean;
  },
) => AsyncIterable<SeenRecord>;

/** What one setting would remove. */
interface Loss {
  readonly setting: string;
  readonly records: number;
  readonly precision: '' | 'about ' | 'up to ';
}

/** How much is read to find out what a setting removes. */
const SEARCH_RECORDS_MAX = 100_000;
const SEARCH_BYTES_MAX: number = 64 * MIB;

/**
 * Call before the settings are applied. Reads nothing with `--yes`, or if no limit is lower than before.
 * `storeTombstones` is the store's `tombstoneRetention`.
 */
export async function confirmSettings(
  settings: Limits,
  info: StreamInfo,
  read: ReadRecords,
  storeTombstones: number = COMPACTION_OPTIONS.tombstoneRetention.default,
): Promise<void> {
  if (settings.yes === true) return;
  const losses = info.records === 0 ? [] : await lossesOf(settings, info, read, storeTombstones);
  if (losses.length === 0) return;
  const removals = losses.map((loss) => `${loss.setting} would remove ${loss.precision}${count(loss.records)}`);
  // Retention by size waits until a stream is well above its limit.
  const when = losses.some(({ precision }) => precision === 'about ') ? ', now or later' : '';
  const problem = `${removals.join(' and ')} of the ${counted(info.records, 'record')} in ${info.name}${when}`;
  const message = `${problem}: nothing was changed; add --yes to remove them for good`;
  throw new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', message, {
    details: { stream: info.name, records: Math.max(0, ...losses.map(({ records }) => records)) },
  });
}

async function lossesOf(settings: Limits, info: StreamInfo, read: ReadRecords, tombstones: number): Promise<Loss[]> {
  const found = [
    await ageLoss(settings, info, read),
    await sizeLoss(settings, info, read),
    await keyLoss(settings, info, read, tombstones),
  ];
  return found.filter((loss): loss is Loss => loss !== undefined && loss.records > 0);
}

async function ageLoss({ maxAge }: Limits, info: StreamInfo, read: ReadRecords): Promise<Loss | undefined> {
  if (typeof maxAge !== 'number' || maxAge >= (info.config.retention.maxAge ?? Infinity)) return undefined;
  const now = Date.now();
  const cutoff = now - maxAge;
  if (cutoff <= (info.firstTimestamp ?? 0)) return undefined;
  const oldest = await firstOf(read, 'first');
  if (oldest === undefined) return undefined;
  let kept = await firstOf(read, { timestamp: exactTime(cutoff) });
  const horizon = now + DURATION_UNITS.d;
  if (kept !== undefined && kept.timestamp > horizon) kept = await keptDespiteFuture(read, kept, cutoff, horizon);
  const records = Math.min((kept?.offset ?? Infinity) - oldest.offset, info.records);
  // Key compaction leaves offsets without a record, and an early timestamp does not tell a record's age.
  const isWhole = kept === undefined || info.records === info.durableOffset - info.firstOffset;
  const isExact = isWhole && !isEarly(info.firstTimestamp ?? now, now);
  return { setting: `--max-age ${duration(maxAge)}`, records, precision: isExact ? '' : 'up to ' };
}

/** The first record that stays. Those beyond `horizon`, such as `future`, go with a later one that expires. */
async function keptDespiteFuture(
  read: ReadRecords,
  future: SeenRecord,
  cutoff: number,
  horizon: number,
): Promise<SeenRecord | undefined> {
  let kept: SeenRecord | undefined;
  for await (const record of read({ from: future.offset, limit: SEARCH_RECORDS_MAX })) {
    kept = record.timestamp < cutoff ? undefined : (kept ?? record);
    if (record.timestamp >= cutoff && record.timestamp <= horizon) break;
  }
  return kept;
}

async function firstOf(read: ReadRecords, from: ReadFrom): Promise<SeenRecord | undefined> {
  for await (const record of read({ from, limit: 1 })) return record;
  return undefined;
}

/** Retention keeps the newest records that fill the limit. Beyond the search, they count by their mean size. */
async function sizeLoss(settings: Limits, info: StreamInfo, read: ReadRecords): Promise<Loss | undefined> {
  const { cleanup, retention } = info.config;
  const { maxBytes = retention.maxBytes } = settings;
  const isCompacted = (settings.cleanup ?? cleanup) === 'compact';
  if (typeof maxBytes !== 'number' || maxBytes > info.userBytes) return undefined;
  const isLower = maxBytes < (retention.maxBytes ?? Infinity);
  // A compacted stream's limit does not count its replaced values and tombstones, but will once it is no longer
  // compacted.
  if (!isLower && (isCompacted || cleanup !== 'compact')) return undefined;
  const keys = new Set<string>();
  let [kept, bytes, room] = [0, 0, maxBytes];
  for await (const { key, value, headers } of read({ from: 'last', reverse: true, limit: SEARCH_RECORDS_MAX })) {
    const headerBytes = headers.reduce((sum, [name, data]) => sum + textBytes(name) + (data?.length ?? 0), 0);
    const userBytes = (key?.length ?? 0) + (value?.length ?? 0) + headerBytes;
    const isDead = isCompacted && key !== null && (keys.size === keys.add(digest(key)).size || value === null);
    [kept, bytes, room] = [kept + 1, bytes + userBytes, isDead ? room : room - userBytes];
    if (room <= 0 || bytes >= SEARCH_BYTES_MAX) break;
  }
  const unseen = info.records - kept;
  const isCounted = room <= 0 || unseen <= 0;
  const records = isCounted ? unseen : Math.max(1, unseen - Math.ceil((unseen * room) / (info.userBytes - bytes)));
  const setting = isLower ? `--max-bytes ${size(maxBytes)}` : `--cleanup delete under a limit of ${size(maxBytes)}`;
  return { setting, records, precision: 'about ' };
}

/** Key compaction removes records that a later one replaces, and in the end tombstones. */
async function keyLoss(
  settings: Limits,
  info: StreamInfo,
  read: ReadRecords,
  storeTombstones: number,
): Promise<Loss | undefined> {
  const { cleanup, keyCompaction: { minLag = 0, tombstoneRetention = storeTombstones } = {} } = info.config;
  const isShorter = (time: number | 'none' | undefined, none: number, before: number): boolean =>
    (time === 'none' ? none : (time ?? before)) < before;
  const isNew = cleanup !== 'compact';
  const losesReplaced = isNew || isShorter(settings.minCompactionLag, 0, minLag);
  const losesTombstones = losesReplaced || isShorter(settings.tombstoneRetention, storeTombstones, tombstoneRetention);
  if ((settings.cleanup ?? cleanup) !== 'compact' || !losesTombstones) return undefined;
  const time = losesReplaced ? '--min-compaction-lag' : '--tombstone-retention';
  const setting = isNew ? '--cleanup compact' : `a shorter ${time}`;
  if (info.records > SEARCH_RECORDS_MAX) return { setting, records: info.records, precision: 'up to ' };
  const liveKeys = new Set<string>();
  let [keyed, tombstones] = [0, 0];
  for await (const { key, value } of read({ from: 'first', limit: SEARCH_RECORDS_MAX })) {
    if (key === null) continue;
    keyed += 1;
    tombstones += Number(value === null);
    liveKeys[value === null ? 'delete' : 'add'](digest(key));
  }
  return { setting, records: losesReplaced ? keyed - liveKeys.size : tombstones, precision: isNew ? '' : 'up to ' };
}

/** A key may be long. */
function digest(key: Buffer): string {
  return hash('sha256', key, 'base64');
}
