/** The folder of a target in which writers leave their terms, and notes for each other. One listing reads it all. */
import type { BackupPlace } from './catalogue.ts';
import { TERM_PREFIX, termNumber } from './format.ts';
import type { ObjectEntry } from '../../object/object-store.ts';

/** Upkeep reaches the target this much later beside a standby, or `retain` later if that is less. */
const STANDBY_TIME_MAX = 300_000;

export interface Terms {
  /** Ascending. */
  readonly keys: readonly string[];
  readonly last: ObjectEntry | undefined;
  /** The writer of the last term has ended it, with all its edits in the target. */
  readonly isClosed: boolean;
  /** Names the history of the points. It changes when a replica begins anew in the same place. */
  readonly history: string | undefined;
  /** The notes of closed terms and of standbys. */
  readonly notes: readonly ObjectEntry[];
}

export async function readTerms({ objects }: BackupPlace): Promise<Terms> {
  const entries = await Array.fromAsync(objects.list(TERM_PREFIX));
  const terms = entries.filter(({ key }) => termNumber(key) > 0).sort((left, right) => (left.key < right.key ? -1 : 1));
  const [last, notes] = [terms.at(-1), entries.filter(({ key }) => /\.(closed|standby)$/.test(key))];
  const isClosed = last !== undefined && notes.some(({ key }) => key === closedKey(last.key));
  return {
    keys: terms.map(({ key }) => key),
    last,
    isClosed,
    history: historyIn(entries.map(({ key }) => key)),
    notes,
  };
}

export function historyIn(keys: Iterable<string>): string | undefined {
  return [...keys]
    .filter((key) => key.endsWith('.history'))
    .sort()
    .at(-1);
}

/** Of a history that begins with this term, or had no name before it. */
export function historyKey(term: string): string {
  return `${term.split('-', 2).join('-')}.history`;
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

/** What the key of a term says of its writer. Those of release 0.4.0 have only the nonce. */
export function writerOf(term: string): {
  readonly nonce: string;
  readonly interval: number | undefined;
  readonly retain: number;
} {
  const [, nonce = '', , interval, retain = 0] = term.replace(/\.term$/, '').split('-');
  return { nonce, interval: Number(interval) || undefined, retain: Number(retain) };
}
