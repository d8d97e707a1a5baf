/** The settings of a stream as options of a command, and as lines for people. */
import { InvalidArgumentError } from 'commander';
import { type Cell, duration, size } from '../command/text.ts';
import { asUsage, usageError } from '../command/usage.ts';
import type { Cleanup, Compression, StreamConfig, StreamMetadata, StreamOptions } from '../../index.ts';
import { configOf, KEY_TIMES } from '../../internal.ts';
import { isNoLimit, readSizeLimit } from '../../units/quantities.ts';
import { toMilliseconds } from '../../units/values.ts';
import { checked, parseCompression, parseDuration, parseMetadata } from './arguments.ts';
import { confirmSettings } from './confirm-settings.ts';
import type { StreamAccess } from './store-access.ts';
import type { Subcommand } from './subcommand.ts';

/** `none` takes a limit away. */
type Limit = number | 'none';

export interface StreamSettings {
  readonly maxBytes?: Limit;
  readonly maxAge?: Limit;
  readonly deleteWhenEmpty?: boolean;
  readonly compression?: Compression;
  readonly cleanup?: Cleanup;
  readonly deletionDeadline?: Limit;
  readonly minCompactionLag?: Limit;
  readonly maxCompactionLag?: Limit;
  readonly tombstoneRetention?: Limit;
  readonly metadata?: StreamMetadata;
  /** No setting itself: the others may remove records. */
  readonly yes?: true;
}

/** The times of key compaction, each with its flag and its label. */
const TIMES = {
  minLag: { flag: 'minCompactionLag', label: 'min compaction lag' },
  maxLag: { flag: 'maxCompactionLag', label: 'max compaction lag' },
  tombstoneRetention: { flag: 'tombstoneRetention', label: 'tombstone retention' },
} as const;

export function withStreamSettings(command: Subcommand): Subcommand {
  return command
    .option('--max-bytes <size>', 'retention: key, header and value bytes to keep, such as 10GiB, or none', parseSize)
    .option(
      '--max-age <duration>',
      'retention: how long to keep a record after its timestamp, such as 7d, or none',
      parseAge,
    )
    .option('--delete-when-empty', 'retention: delete the stream once --max-age has emptied it')
    .option('--no-delete-when-empty', 'keep the stream when it is empty (default)')
    .option('--compression <codec>', 'zstd (default), lz4 for random reads, or none', parseCompression)
    .option('--cleanup <policy>', 'delete, or compact to keep the latest record of each key', parseCleanup)
    .option('--min-compaction-lag <duration>', 'compact: leave younger records alone, or none', parseAge)
    .option('--max-compaction-lag <duration>', 'compact: start once a record has waited so long, or none', parseAge)
    .option('--tombstone-retention <duration>', 'compact: how long tombstones stay, or none for the default', parseAge)
    .option(
      '--deletion-deadline <duration>',
      'deadline for erasing the bytes of removed records, such as 24h, or none',
      parseAge,
    )
    .option('--metadata <json>', 'a JSON object of at most 16 KiB that replaces the metadata, or none', parseMetadata);
}

/** What the settings change in a stream: a limit or time that is not named stays. */
export function streamOptionsOf(settings: StreamSettings): StreamOptions {
  const { maxBytes, maxAge, deleteWhenEmpty, compression, cleanup, deletionDeadline, metadata } = settings;
  const retention = given({ maxBytes, maxAge, deleteWhenEmpty });
  const keyCompaction = given(Object.fromEntries(KEY_TIMES.map((name) => [name, settings[TIMES[name].flag]])));
  const limits = given({ retention, keyCompaction, cleanup, deletionDeadline, metadata });
  return { ...limits, ...(compression !== undefined && { compression }) };
}

/** The fields that are set, with `null` for `none`; `undefined` if there is none. */
function given(fields: Readonly<Record<string, unknown>>): object | undefined {
  const entries = Object.entries(fields).filter(([, value]) => value !== undefined);
  if (entries.length === 0) return undefined;
  return Object.fromEntries(entries.map(([name, value]) => [name, value === 'none' ? null : value]));
}

/** Throws for settings that contradict each other or those of `known`, or that would remove its records. */
export async function checkSettings(settings: StreamSettings, known?: StreamAccess): Promise<void> {
  if (settings.deleteWhenEmpty === true && typeof (settings.maxAge ?? known?.config.retention.maxAge) !== 'number') {
    throw usageError('--delete-when-empty needs a stream with a --max-age');
  }
  await asUsage(() => configOf(streamOptionsOf(settings), known?.config));
  if (known === undefined) return;
  const tombstones = toMilliseconds('tombstoneRetention', known.compaction?.tombstoneRetention ?? undefined);
  await confirmSettings(settings, await known.info(), (range) => known.read(range), tombstones);
}

export function describeConfig(config: StreamConfig): readonly (readonly [string, Cell])[] {
  const { maxBytes, maxAge, deleteWhenEmpty } = config.retention;
  const limits = [
    ...(maxBytes === undefined ? [] : [size(maxBytes)]),
    ...(maxAge === undefined ? [] : [duration(maxAge)]),
    ...(deleteWhenEmpty === true ? ['deleted when empty'] : []),
  ];
  return [
    ['compression', config.compression],
    ['cleanup', config.cleanup],
    ...KEY_TIMES.flatMap((name) => {
      const time = config.keyCompaction?.[name];
      return time === undefined ? [] : [[TIMES[name].label, duration(time)] as const];
    }),
    ['retention', limits.length === 0 ? 'unlimited' : limits.join(', ')],
    ['deletion deadline', config.deletionDeadline === undefined ? 'off' : duration(config.deletionDeadline)],
    ...(config.metadata === undefined ? [] : [['metadata', JSON.stringify(config.metadata)] as const]),
  ];
}

function parseAge(text: string): Limit {
  return isNoLimit(text) ? 'none' : parseDuration(text);
}

function parseSize(text: string): Limit {
  return isNoLimit(text) ? 'none' : checked(() => readSizeLimit(text));
}

function parseCleanup(text: string): Cleanup {
  if (text === 'delete' || text === 'compact') return text;
  throw new InvalidArgumentError('Use delete or compact.');
}
