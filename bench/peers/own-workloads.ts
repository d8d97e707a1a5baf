/** The short set of workloads that `--records` runs. */
import { MIB } from '../../src/limits/limits.ts';
import type { PeerWorkload } from './job.ts';
import { ownLookup } from './logs/workloads.ts';
import { AT_REST, FOLLOW_FIGURES, INGEST_FIGURES, JOB_FIGURES, READ_FIGURES } from './workloads.ts';

const WINDOW = 4_096;
/** Of the records in flight. */
const WINDOW_BYTES: number = 16 * MIB;
const FOLLOWED_STREAMS = 16;
const FOLLOW_WINDOW = 64;

/** `recordBytes` is the mean size of the records in the file `pool`. Large records have fewer in flight. */
export function ownWorkloads(pool: string, recordBytes: number, field?: string): PeerWorkload[] {
  const of = (name: string, most: number, streams: number, where: string): PeerWorkload => {
    const window = Math.max(1, Math.min(most, Math.floor(WINDOW_BYTES / recordBytes)));
    const what = `your records, ${window.toLocaleString('en-US')} in flight, ${where}`;
    return {
      name,
      what,
      kind: 'ingest',
      pool,
      recordBytes,
      window,
      streams,
      bytes: 4_096 * MIB,
      figures: INGEST_FIGURES,
    };
  };
  return [
    of('bulk', WINDOW, 1, 'one stream'),
    {
      ...of('first-128-mib', WINDOW, 1, 'one stream in a new store, from import to close'),
      kind: 'job',
      bytes: 128 * MIB,
      figures: JOB_FIGURES,
    },
    of('many-streams', WINDOW, 1_000, '1,000 streams round-robin'),
    of('one-by-one', 1, 1, 'one stream'),
    {
      ...of('followed', FOLLOW_WINDOW, FOLLOWED_STREAMS, `${FOLLOWED_STREAMS} streams with a reader that follows each`),
      kind: 'follow',
      figures: FOLLOW_FIGURES,
    },
    {
      ...of('read', WINDOW, 1, ''),
      what: 'your records in one stream, in the page cache: a sequential scan and random gets',
      kind: 'read',
      bytes: Math.min(256 * MIB, 500_000 * recordBytes),
      // So few records would mostly show the size of the WAL.
      figures: READ_FIGURES.filter(({ name }) => name !== 'disk bytes a user byte'),
    },
    {
      ...of(AT_REST.name, WINDOW, 1, ''),
      what: 'your records, once, in one stream, after a forced compaction',
      kind: AT_REST.kind,
      figures: AT_REST.figures,
    },
    ...(field === undefined ? [] : [ownLookup(field)]),
  ];
}
