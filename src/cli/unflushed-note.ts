/** What a backup lacks that could not read the WAL, told in a sentence. */
import { counted } from '../command/text.ts';

/** `what`: the stream, or what holds `records` that are in no segment. */
export function noteOn(dir: string | undefined, what: string, records: number): string | undefined {
  if (dir === undefined || records === 0) return undefined;
  const verb = records === 1 ? 'is' : 'are';
  return (
    `${counted(records, 'newer record')} of ${what} ${verb} in the write-ahead log only: ` +
    'the process that has the store open will flush them; if there is none, run: ' +
    `millrace recover ${dir}`
  );
}
