/** Records that are only in the WAL: their sum, and a sentence for a backup that lacks them. */
import { counted } from '../command/text.ts';

export function unflushedTotal(byStream: ReadonlyMap<string, number>): number {
  return [...byStream.values()].reduce((sum, records) => sum + records, 0);
}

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
