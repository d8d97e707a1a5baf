/** A command removes records with a new limit only if it has `--yes`. */
import { hash } from 'node:crypto';
import { count, counted, duration, size } from '../command/text.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { Cleanup, ReadFrom, StreamInfo } from '../../index.ts';
import type { TimeOptions } from '../../internal.ts';
import { DURATION_UNITS } from '../../units/quantities.ts';

/** The settings that can remove records. */
interface Limits {
  readonly maxAge?: number | 'none';
  readonly maxBytes?: number | 'none';
  readonly cleanup?: Cleanup;
  readonly yes?: true;
}

interface SeenRecord {
  readonly offset: number;
  readonly timestamp: number;
  readonly key: Buffer | null;
  readonly value: Buffer | null;
}

/** Reads the stream, wherever it is. */
export type ReadRecords = (
  options: TimeOptions & { readonly from: ReadFrom; readonly limit: number; readonly reverse?: boolean },
) => AsyncIterable<SeenRecord>;

/** What one setting would remove. */
interface Loss {
  readonly setting: string;
  readonly records: number;
  readonly precision: '' | 'about ' | 'up to ';
}

/** How much is read to find out what a setting removes. */
const SEARCH_RECORDS_MAX = 100_000;

/** Call before the settings are applied. Reads nothing with `--yes`, or if no limit is lower than before. */
export async function confirmSettings(settings: Limits, info: StreamInfo, read: ReadRecords): Promise<void> {
  if (settings.yes === true || info.records === 0) return;
  const found = [await ageLoss(settings, info, read), sizeLoss(settings, info), await keyLoss(settings, info, read)];
  const losses = found.filter((loss): loss is Loss => loss !== undefined && loss.records > 0);
  if (losses.length === 0) return;
  const removals = losses.map((loss) => `${loss.setting} would remove ${loss.precision}${count(loss.records)}`);
  throw new MillraceError(
    'ERR_MILLRACE_INVALID_ARGUMENT',
    `${removals.join(' and ')} of the ${counted(info.records, 'record')} in ${info.name}: ` +
      'nothing was changed; add --yes to remove them for good',
    { details: { stream: info.name, records: Math.max(...losses.map(({ records }) => records)) } },
  );
}

async function ageLoss({ maxAge }: Limits, info: StreamInfo, read: ReadRecords): Promise<Loss | undefined> {
  if (typeof maxAge !== 'number' || maxAge >= (info.config.retention.maxAge ?? Infinity)) return undefined;
  const now = Date.now();
  const cutoff = now - maxAge;
  if (cutoff <= (info.firstTimestamp ?? 0)) return undefined;
  const oldest = await firstOf(read, 'first');
  if (oldest === undefined) return undefined;
  let kept = await firstOf(read, { timestamp: cutoff });
  const horizon = now + DURATION_UNITS.d;
  if (kept !== undefined && kept.timestamp > horizon) kept = await keptDespiteFuture(read, kept, cutoff, horizon);
  const records = Math.min((kept?.offset ?? Infinity) - oldest.offset, info.records);
  // Key compaction leaves offsets without a record.
  const isExact = kept === undefined || info.records === info.durableOffset - info.firstOffset;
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

/** By the mean size of a record, because an exact count would read all that goes. The newest record stays. */
function sizeLoss({ maxBytes }: Limits, { config, userBytes, records }: StreamInfo): Loss | undefined {
  if (typeof maxBytes !== 'number' || maxBytes >= Math.min(config.retention.maxBytes ?? Infinity, userBytes)) {
    return undefined;
  }
  const kept = Math.max(1, Math.floor((records * maxBytes) / userBytes));
  return { setting: `--max-bytes ${size(maxBytes)}`, records: records - kept, precision: 'about ' };
}

/** Key compaction removes records that a later one replaces, and in the end tombstones. */
async function keyLoss({ cleanup }: Limits, info: StreamInfo, read: ReadRecords): Promise<Loss | undefined> {
  if (cleanup !== 'compact' || info.config.cleanup === 'compact') return undefined;
  const setting = '--cleanup compact';
  if (info.records > SEARCH_RECORDS_MAX) return { setting, records: info.records, precision: 'up to ' };
  const liveKeys = new Set<string>();
  let keyed = 0;
  for await (const { key, value } of read({ from: 'first', limit: SEARCH_RECORDS_MAX })) {
    if (key === null) continue;
    keyed += 1;
    // A key may be long.
    liveKeys[value === null ? 'delete' : 'add'](hash('sha256', key, 'base64'));
  }
  return { setting, records: keyed - liveKeys.size, precision: '' };
}
