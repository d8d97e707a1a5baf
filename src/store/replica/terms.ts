/** The folder of a target in which writers leave their terms, and notes for each other. One listing reads it all. */
import type { BackupPlace } from '../../backup/catalogue.ts';
import { TERM_PREFIX, termNumber } from '../../backup/format.ts';
import type { ObjectEntry } from '../../object/object-store.ts';

/** Upkeep reaches the target this much later beside a standby, or `retain` later if that is less. */
const STANDBY_TIME_MAX = 300_000;

export interface Terms {
  /** Ascending. */
  readonly keys: readonly string[];
  readonly last: ObjectEntry | undefined;
  /** The writer of the last term has ended it, with all its edits in the target. */
  readonly isClosed: boolean;
  /** The notes of closed terms and of standbys. */
  readonly notes: readonly ObjectEntry[];
}

export async function readTerms({ objects }: BackupPlace): Promise<Terms> {
  const entries: ObjectEntry[] = [];
  for await (const entry of objects.list(TERM_PREFIX)) entries.push(entry);
  const terms = entries.filter(({ key }) => termNumber(key) > 0).sort((left, right) => (left.key < right.key ? -1 : 1));
  const [last, notes] = [terms.at(-1), entries.filter(({ key }) => /\.(closed|standby)$/.test(key))];
  const isClosed = last !== undefined && notes.some(({ key }) => key === closedKey(last.key));
  return { keys: terms.map(({ key }) => key), last, isClosed, notes };
}

export function closedKey(term: string): string {
  return term.replace(/term$/, 'closed');
}

export function standbyKey(nonce: string): string {
  return `${TERM_PREFIX}${nonce}.standby`;
}

export function standbyTime(retain: number): number {
  return Math.min(retain, STANDBY_TIME_MAX);
}

/** What the key of a term says of its writer. Those of release 0.4.0 have no interval. */
export function writerOf(term: string): { readonly nonce: string; readonly interval: number | undefined } {
  const [, nonce = '', , interval] = term.replace(/\.term$/, '').split('-');
  return { nonce, interval: Number(interval) || undefined };
}
