/**
 * A target keeps the compaction options of its store in notes, because the head of a backup has no field for them.
 * Each change adds a note, and the one with the greatest number counts.
 */
import { messageOf } from '../../base/any-error.ts';
import { isSystemError } from '../../base/system-error.ts';
import { flat } from '../../base/write-text.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import type { ObjectEntry, ObjectStore } from '../../object/object-store.ts';
import { writeObject } from '../../object/write-object.ts';
import { repeatIfLost } from './lost-uploads.ts';

const PREFIX = 'backups/options/';
const KEY = /^backups\/options\/([0-9]{16})\.options$/;
/** The last line shows that a note is whole. */
const END = 'end\n';
const NOTE = /^((?:\w+=[\w.+-]*\n)*)end\n$/;
/** Stands for a corrupt note. It is invalid, so commands compact nothing until the options are given again. */
const UNKNOWN = 'tombstoneRetention=unknown\n';

/** Lines of `name=number`. A restore by number needs no right to list the target. */
export async function notedOptions(target: ObjectStore): Promise<string> {
  try {
    const options = NOTE.exec((await latestNote(target)).content)?.[1];
    if (options === undefined) warnOfLack(`the latest object in ${PREFIX} is damaged or unreadable`);
    return options ?? UNKNOWN;
  } catch (error) {
    const isDenied = isMillraceError(error) && isSystemError(error.cause, 'EACCES', 'EPERM');
    if (!isDenied && !isMillraceError(error, 'ERR_MILLRACE_REFUSED')) throw error;
    warnOfLack(error);
    return '';
  }
}

/** Writes only if they have changed. Options that cannot be read keep no record out of the target. */
export async function noteOptions(target: ObjectStore, source: { storedOptions(): Promise<string> }): Promise<void> {
  const options = await source.storedOptions().catch(warnOfLack);
  if (options === undefined) return;
  const { number, content } = await latestNote(target);
  if (content === options + END) return;
  const key = `${PREFIX}${String(number + 1).padStart(16, '0')}.options`;
  await repeatIfLost(() => writeObject(target, key, [Buffer.from(flat(options + END))]));
}

async function latestNote(target: ObjectStore): Promise<{ number: number; content: string }> {
  let latest: ObjectEntry | undefined;
  for await (const entry of target.list(PREFIX))
    if (KEY.test(entry.key) && entry.key > (latest?.key ?? '')) latest = entry;
  if (latest === undefined) return { number: 0, content: END };
  const bytes = await target.read(latest.key, 0, latest.bytes).catch((error: unknown) => {
    if (isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE')) throw error;
    return new Uint8Array();
  });
  return { number: Number(KEY.exec(latest.key)?.[1]), content: Buffer.from(bytes).toString() };
}

function warnOfLack(reason: unknown): undefined {
  warn('MILLRACE_COMPACTION_OPTIONS', `a restored store may lack the compaction options: ${messageOf(reason)}`);
}
