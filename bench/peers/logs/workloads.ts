/** A log service with many tenants, and the lookup of a field in the user's own records. */
import type { Figure } from '../../workload.ts';
import type { PeerWorkload } from '../job.ts';

/** Mean size of a line, rounded. */
export const LINE_BYTES = 280;
const LINES = 2_000_000;

/** The figures of the queries. The lookup that comes first in its process has a figure of its own. */
export const QUERY = {
  first: 'first lookup',
  user: 'user',
  hour: 'errors of an hour',
  newest: 'newest 100 errors',
  request: 'request id',
  word: 'word in 7 days',
  own: 'lookup',
} as const;

const figuresIn = (unit: Figure['unit'], ...names: string[]): Figure[] =>
  names.map((name) => ({ name, unit, better: 'lower' }));

export const LOGS: PeerWorkload = {
  name: 'logs',
  what: 'CPU time for two million log lines of 200 tenants and 30 days, in bodies of 100 mixed lines; then searches',
  kind: 'logs',
  window: 32,
  streams: 200,
  recordBytes: LINE_BYTES,
  bytes: LINES * LINE_BYTES,
  figures: [
    ...figuresIn('seconds', 'ingest', 'packing'),
    ...figuresIn('bytes', 'bytes at rest', 'reserved'),
    ...figuresIn('ms', QUERY.first, QUERY.user, QUERY.hour, QUERY.newest, QUERY.request, QUERY.word),
  ],
};

export function ownLookup(field: string): PeerWorkload {
  return {
    ...LOGS,
    name: 'logs-lookup',
    what: `your records, once, packed: CPU time to find those with one value of ${field}, without an index`,
    streams: 1,
    figures: [
      ...figuresIn('ms', QUERY.first, QUERY.own),
      { name: 'matches', unit: 'records', better: 'higher' },
      { name: 'records', unit: 'records', better: 'higher' },
    ],
  };
}
