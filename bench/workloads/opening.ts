/** How long it takes to open a store: after the process that wrote it was killed, and after it closed the store. */
import { openSync, readdirSync, readSync, closeSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { MIB, SLOT_BYTES_DEFAULT, SLOTS_DEFAULT } from '../../src/limits/limits.ts';
import { runChild } from '../processes.ts';
import { type Session, takeTurns, type Target, type Values, type Workload } from '../workload.ts';
import type { OpeningAnswer, OpeningJob } from './opening-child.ts';

const ENTRY = 'workloads/opening-child.js';
const TIMEOUT = 60_000;
/** Of the ring's bytes: the rest is for headers. */
const RING_SHARE = 0.9;
const QUICK_BYTES = 16 * MIB;
const CLOSED_BYTES = 256 * MIB;
const CLOSED_BYTES_QUICK = 8 * MIB;
const READ_BYTES = MIB;

/** With a ring of so many MiB, all of it full. */
export function openingAfterKill(name: string, ringMebibytes: number, target?: Target): Workload {
  const slotBytes = (ringMebibytes / SLOTS_DEFAULT) * MIB;
  const fullBytes = Math.floor(ringMebibytes * RING_SHARE) * MIB;
  return {
    name,
    what: `open in a new process, after another was killed with ${fullBytes / MIB} MiB of 1 KiB records in the WAL`,
    baseline: 'reads the WAL files through the page cache',
    figures: [{ name: 'time', unit: 'ms', better: 'lower', ...(target === undefined ? {} : { target }) }],
    roundsMax: 5,
    warmUps: 0,
    prepare: async (setting) => {
      const dir = join(setting.dir, 'killed');
      const bytes = setting.quick ? QUICK_BYTES : fullBytes;
      return session(
        () => readLogs(dir),
        async () => {
          rmSync(dir, { recursive: true, force: true });
          await child({ action: 'fill and die', dir, bytes, slotBytes });
          return timeOf(await child({ action: 'open', dir, bytes, slotBytes }));
        },
      );
    },
  };
}

export const openingAfterClose: Workload = {
  name: 'open-after-close',
  what: 'open in a new process, after another closed the store with 256 MiB of 1 KiB records in segments',
  baseline: 'the same with 1 MiB of records',
  figures: [{ name: 'time', unit: 'ms', better: 'lower', target: { subject: 'ratio', bound: 'at most', limit: 1.14 } }],
  warmUps: 0,
  prepare: async (setting) => {
    const small = await closedStore(join(setting.dir, 'small'), MIB);
    const large = await closedStore(join(setting.dir, 'large'), setting.quick ? CLOSED_BYTES_QUICK : CLOSED_BYTES);
    return { round: takeTurns(small, large), close: async () => undefined };
  },
};

/** Fills and closes a store. Returns a function that times opening it. */
async function closedStore(dir: string, bytes: number): Promise<() => Promise<Values>> {
  const job = { dir, bytes, slotBytes: SLOT_BYTES_DEFAULT };
  await child({ ...job, action: 'fill and close' });
  return async () => timeOf(await child({ ...job, action: 'open' }));
}

/** The log is there only once millrace has written it: it always goes first. */
function session(baseline: () => Values, millrace: () => Promise<Values>): Session {
  return {
    round: async () => ({ millrace: await millrace(), baseline: baseline() }),
    close: async () => undefined,
  };
}

function child(job: OpeningJob): Promise<unknown> {
  return runChild(ENTRY, job, { dies: job.action === 'fill and die', timeout: TIMEOUT });
}

function timeOf(answer: unknown): Values {
  return { time: (answer as OpeningAnswer).milliseconds };
}

function readLogs(dir: string): Values {
  const buffer = Buffer.allocUnsafe(READ_BYTES);
  const begun = performance.now();
  for (const entry of readdirSync(dir, { withFileTypes: true, recursive: true })) {
    if (!entry.name.endsWith('.wal')) continue;
    const file = openSync(join(entry.parentPath, entry.name), 'r');
    for (let position = 0, read = 1; read > 0; position += read) {
      read = readSync(file, buffer, 0, READ_BYTES, position);
    }
    closeSync(file);
  }
  return { time: performance.now() - begun };
}
