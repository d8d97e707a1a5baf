/** On a terminal, asks before a limit that seems to lack its unit deletes records that a stream holds. */
import { openSync } from 'node:fs';
import { ReadStream } from 'node:tty';
import { bytes, count, counted, duration, size, time } from '../command/text.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { ReadFrom, StreamInfo } from '../../index.ts';
import type { TimeOptions } from '../../internal.ts';
import { DURATION_UNITS } from '../../units/quantities.ts';
import { interruptible } from './interruption.ts';
import type { StreamSettings } from './stream-settings.ts';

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

export interface Terminal {
  readonly input: NodeJS.ReadableStream & { readonly isTTY?: boolean };
  readonly output: NodeJS.WritableStream & { readonly isTTY?: boolean };
}

/** How much is read to find out what a setting deletes. */
const SEARCH_RECORDS_MAX = 100_000;

/**
 * Call before the settings are applied; `info` is `undefined` for a new stream. Rejects with `ERR_MILLRACE_ABORTED`
 * unless the user agrees. Reads nothing and asks nothing with `--yes` or without a terminal.
 */
export async function confirmSettings(
  settings: StreamSettings,
  info: StreamInfo | undefined,
  read: ReadRecords,
  terminal: Terminal = { input: process.stdin, output: process.stderr },
): Promise<void> {
  if (settings.yes === true || info === undefined || info.records === 0) return;
  if (terminal.input.isTTY !== true || terminal.output.isTTY !== true) return;
  const { unitless = [] } = settings;
  const found = [
    unitless.includes('max-age') ? await ageLoss(settings, info, read) : undefined,
    unitless.includes('max-bytes') ? sizeLoss(settings, info) : undefined,
  ];
  const losses = found.filter((loss) => loss !== undefined);
  if (losses.length === 0) return;
  const holds = `${info.name} holds ${counted(info.records, 'record')} (${bytes(info.userBytes)}).`;
  if (await agrees(terminal, [holds, ...losses, 'Deleted records cannot be recovered. Continue? [y/N] '])) return;
  throw new MillraceError(
    'ERR_MILLRACE_ABORTED',
    `not confirmed: the settings and records of ${info.name} are unchanged; --yes skips the question`,
  );
}

/** For a command whose standard input is data: asks on the controlling terminal, if that shows all its output. */
export async function confirmBesideInput(
  settings: StreamSettings,
  info: StreamInfo | undefined,
  read: ReadRecords,
): Promise<void> {
  const input = process.stdin.isTTY || !process.stdout.isTTY ? undefined : controllingTerminal();
  try {
    await confirmSettings(settings, info, read, input && { input, output: process.stderr });
  } finally {
    input?.destroy();
  }
}

function controllingTerminal(): ReadStream | undefined {
  try {
    return new ReadStream(openSync('/dev/tty', 'r'));
  } catch {
    // The process has none, as under setsid.
    return undefined;
  }
}

async function ageLoss({ maxAge }: StreamSettings, info: StreamInfo, read: ReadRecords): Promise<string | undefined> {
  if (typeof maxAge !== 'number' || maxAge >= (info.config.retention.maxAge ?? Infinity)) return undefined;
  const now = Date.now();
  const cutoff = now - maxAge;
  if (cutoff <= 0) return undefined;
  const oldest = await firstOf(read, 'first');
  if (oldest === undefined) return undefined;
  let kept = await firstOf(read, { timestamp: cutoff });
  const horizon = now + DURATION_UNITS.d;
  if (kept !== undefined && kept.timestamp > horizon) kept = await keptDespiteFuture(read, kept, cutoff, horizon);
  if (kept !== undefined && kept.offset <= oldest.offset) return undefined;
  const lost = Math.min((kept?.offset ?? Infinity) - oldest.offset, info.records);
  // Key compaction leaves offsets without a record.
  const about = info.records === info.durableOffset - info.firstOffset ? '' : 'up to ';
  const which = kept === undefined ? 'all' : `${about}${count(lost)}`;
  return `--max-age ${duration(maxAge)} deletes ${which} of them: it keeps nothing from before ${time(cutoff)}.`;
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

function sizeLoss({ maxBytes }: StreamSettings, { config, userBytes }: StreamInfo): string | undefined {
  if (typeof maxBytes !== 'number' || maxBytes >= Math.min(config.retention.maxBytes ?? Infinity, userBytes)) {
    return undefined;
  }
  const excess = bytes(userBytes - maxBytes);
  return `--max-bytes ${size(maxBytes)} deletes the oldest ${excess}: now, or as new records arrive.`;
}

/** The terminal keeps its own line editing, so Ctrl-C arrives as a signal and Ctrl-D as the end of the input. */
async function agrees({ input, output }: Terminal, question: readonly string[]): Promise<boolean> {
  const { createInterface } = await import('node:readline');
  return interruptible(async (signal) => {
    const lines = createInterface({ input, terminal: false, signal });
    output.write(question.join('\n'));
    try {
      for await (const line of lines) return /^y(es)?$/i.test(line.trim());
      output.write('\n');
      return false;
    } finally {
      lines.close();
    }
  });
}
