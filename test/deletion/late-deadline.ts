/** A stream gets its first deadline and is deleted before compaction has looked for its earlier copies. */
import { type History, HOUR, type Name, type Step } from './history.ts';

function append(stream: Name, bytes: number): Step {
  return { do: 'append', stream, batches: [{ count: 10, bytes, key: -1, skew: 0 }] };
}

const shared: Step[] = [append('plain', 16), append('packed', 2_000), { do: 'flush' }];
const trimmed: Step[] = [
  ...shared,
  ...shared,
  { do: 'compact', force: true },
  { do: 'trim', stream: 'plain', percent: 100 },
];
const deleted: Step[] = [
  { do: 'configure', stream: 'plain', options: { deletionDeadline: 2 * HOUR } },
  { do: 'delete', stream: 'plain' },
];
const killed: Step = { do: 'crash', changes: 0, power: 0 };
const hours: Step = { do: 'pass', time: 3 * HOUR };

export const LATE_DEADLINES: readonly History[] = (['compact', 'background'] as const).flatMap((by) =>
  [[hours], [killed, hours]].map((after) => ({
    by,
    flushesLate: true,
    streams: { plain: {}, keyed: {}, packed: {} },
    steps: [...trimmed, ...deleted, ...after],
  })),
);
