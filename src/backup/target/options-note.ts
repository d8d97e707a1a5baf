/**
 * A target keeps the compaction options of its store in notes, because earlier releases refuse a head with another
 * field. Each change adds a note, and the one with the greatest number counts.
 */
import { messageOf } from '../../base/any-error.ts';
import { warn } from '../../errors/warnings.ts';
import type { ObjectEntry, ObjectStore } from '../../object/object-store.ts';
import { writeObject } from '../../object/write-object.ts';
import { repeatIfLost } from './lost-uploads.ts';

const PREFIX = 'backups/options/';
const KEY = /^backups\/options\/([0-9]{16})\.options$/;
/** So that no note is empty. */
const HEADING = 'millrace\n';

/** Lines of `name=number`, or `undefined` if the store never had any. */
export async function notedOptions(target: ObjectStore): Promise<string | undefined> {
  const { number, content } = await latestNote(target);
  return number === 0 ? undefined : (content.match(/^\w+=[\w.+-]*\n/gm) ?? []).join('');
}

/** Writes only if they have changed. Options that cannot be read keep no record out of the target. */
export async function noteOptions(target: ObjectStore, source: { storedOptions(): Promise<string> }): Promise<void> {
  const options = await source.storedOptions().catch((error: unknown) => {
    warn('MILLRACE_COMPACTION_OPTIONS', `a restored store may lack the compaction options: ${messageOf(error)}`);
  });
  if (options === undefined) return;
  const { number, content } = await latestNote(target);
  if (content === HEADING + options) return;
  const key = `${PREFIX}${String(number + 1).padStart(16, '0')}.options`;
  await repeatIfLost(() => writeObject(target, key, [Buffer.from(HEADING + options)]));
}

async function latestNote(target: ObjectStore): Promise<{ number: number; content: string }> {
  let latest: ObjectEntry | undefined;
  for await (const entry of target.list(PREFIX))
    if (KEY.test(entry.key) && entry.key > (latest?.key ?? '')) latest = entry;
  if (latest === undefined) return { number: 0, content: HEADING };
  const content = Buffer.from(await target.read(latest.key, 0, latest.bytes)).toString();
  return { number: Number(KEY.exec(latest.key)?.[1]), content };
}
