/** Times every way to append by the size of its records and calls, to find stalls and slow large calls. */
import { messageOf } from '../../src/base/any-error.ts';
import { benchmark, type Command } from '../benchmark.ts';
import { checkout, count, listOf, numeric, positive, size, someOf } from '../options.ts';
import { print } from '../output.ts';
import { CHECKOUT } from '../paths.ts';
import { runBareChild } from '../processes.ts';
import { inScratch } from '../scratch.ts';
import { BURST_CALLERS, type Outcome, RECORD_BYTES, rowOf, timeFactorOf, WAYS } from './cells.ts';
import { type Measured, measureRow, problemsOf, STALL_SECONDS } from './judge.ts';
import type { Job } from './session.ts';

/** A cell that takes this much longer than its calls begin has no end. */
const GRACE_SECONDS = 30;
const BUDGET = '128MiB';
const REPEAT_FACTOR = 3;
const recordSize = numeric(`one of ${RECORD_BYTES.join(', ')}`, (bytes) => RECORD_BYTES.includes(bytes));

export const command: Command = benchmark({
  about: `Appends in every way, with default options, in a new process and store for each cell. It fails
if a cell has an error, if it makes no progress for ${STALL_SECONDS} s while no flush runs or waits, or if a
larger call has less than half the rate of a smaller one. Such a pair is first measured again, for
${REPEAT_FACTOR} times as long. A quick run has only the two smallest calls, and does not judge rates.`,
  flags: {
    only: someOf(WAYS, 'ways to append'),
    records: listOf(recordSize('bytes of a record', RECORD_BYTES.join(','), 1_000)),
    callers: listOf(count(`callers at once; from ${BURST_CALLERS} on, they make large calls only`, '1,4,32', 1)),
    seconds: positive('begin calls of middle size for this long; the others in proportion', 1, 0.02),
    bytes: size('begin no call in a cell beyond this much', '160MB', '1MB'),
    checkout: checkout('measure this built checkout instead'),
  },
  async run(options, { dir }) {
    print(`${'way'.padEnd(18)}${'record'.padStart(10)}  callers  records of a call: MB/s`);
    const cells: Measured[] = [];
    const problems: string[] = [];
    for (const way of options.only) {
      const rows = options.records.flatMap((bytes) => options.callers.map((callers) => rowOf(way, bytes, callers)));
      for (const planned of rows.filter(({ length }) => length > 0)) {
        const row = await measureRow(options.quick ? planned.slice(0, 2) : planned, (cell, isRepeat) => {
          const factor = isRepeat ? REPEAT_FACTOR : 1;
          const seconds = factor * options.seconds * timeFactorOf(cell);
          const bounds = { seconds, bytes: factor * options.bytes };
          const job = { ...cell, ...bounds, checkout: options.checkout ?? CHECKOUT };
          return inScratch(dir, (own) => runCell({ ...job, dir: own }));
        });
        const found = problemsOf(row, !options.quick);
        print(`${rowText(row)}${found.length > 0 ? '  FAILED' : ''}`);
        cells.push(...row);
        problems.push(...found);
      }
    }
    print(`\n${[`${cells.length} cells, of which ${problems.length} failed.`, ...problems].join('\n')}`);
    if (problems.length > 0) process.exitCode = 1;
    return { cells, problems };
  },
});

function runCell(job: Job): Promise<Outcome> {
  return runBareChild<Outcome>('sweep/child.js', job, {
    nodeFlags: ['--max-old-space-size=3072'],
    timeout: Math.ceil(1_000 * (job.seconds + GRACE_SECONDS)),
    env: { ...process.env, MILLRACE_MEMORY: job.way === 'budget' ? BUDGET : process.env['MILLRACE_MEMORY'] },
  }).catch((error: unknown) => ({ rate: 0, fault: messageOf(error) }));
}

function rowText(row: readonly Measured[]): string {
  const { way, recordBytes, callers } = row[0]!;
  const cells = row.map(({ records, rate, fault }) => {
    const figure = fault === undefined ? (rate / 1e6).toFixed(1) : 'fault';
    return `${records}:`.padStart(9) + figure.padStart(7);
  });
  return way.padEnd(18) + `${recordBytes} B`.padStart(10) + String(callers).padStart(9) + cells.join('');
}
