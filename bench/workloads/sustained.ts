/** Ingest for as long as it takes to fill the ring many times: the flush has to keep up, in bounded memory. */
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { KIB, MIB, SLOT_BYTES_DEFAULT, SLOTS_DEFAULT } from '../../src/limits/limits.ts';
import { runClosedLoop } from '../closed-loop.ts';
import { Baseline } from '../baseline.ts';
import { recordGroups, recordPool } from '../../src/products/load/records.ts';
import { takeTurns, type Session, type Setting, type Values, type Workload } from '../workload.ts';
import { openStream } from './sizes.ts';

const RECORD_BYTES = KIB;
const GROUP_RECORDS = 1_024;
/** Calls of `appendMany` in flight: the log always finds work. */
const WINDOW = 8;
const RING_BYTES = SLOTS_DEFAULT * SLOT_BYTES_DEFAULT;
/** The baseline's rate does not change with time, so it is measured on less. */
const BASELINE_BYTES_MAX = 1_024 * MIB;
const SAMPLE_INTERVAL = 50;
const NANOSECONDS_PER_MILLISECOND = 1e6;
const MILLION = 1e6;

export const sustained: Workload = {
  name: 'sustained',
  what: 'appendMany of 1 KiB records, 8 calls in flight, while the flush compresses with LZ4 and writes segments',
  baseline:
    'copies, overwrites and syncs 1 MiB at a time; its event-loop delay is its CPU time for the 8 MiB in flight',
  figures: [
    { name: 'bytes', unit: 'bytes/s', better: 'higher', target: { subject: 'ratio', bound: 'at least', limit: 1.25 } },
    { name: 'rate', unit: 'records/s', better: 'higher' },
    {
      name: 'peak memory',
      unit: 'bytes',
      better: 'lower',
      target: { subject: 'value', bound: 'at most', limit: RING_BYTES + 200 * MIB },
    },
    {
      name: 'event-loop delay p99',
      unit: 'ms',
      better: 'lower',
      target: { subject: 'ratio', bound: 'at most', limit: 3.5 },
    },
    { name: 'processor time a million records', unit: 'seconds', better: 'lower' },
  ],
  roundsMax: 3,
  prepare,
};

async function prepare(setting: Setting): Promise<Session> {
  const { store, stream } = await openStream(setting);
  const baseline = new Baseline(setting.dir);
  const pool = recordPool(RECORD_BYTES);
  const groups = recordGroups(pool, GROUP_RECORDS);
  const groupBytes = GROUP_RECORDS * RECORD_BYTES;
  const warmUp = { calls: Math.ceil(Math.min(setting.sustainedBytes / 8, 4 * RING_BYTES) / groupBytes) };
  let calls = warmUp.calls;

  const millrace = async (): Promise<Values> => {
    const delay = monitorEventLoopDelay({ resolution: 1 });
    const processor = process.cpuUsage();
    delay.enable();
    const endWatch = watchMemory();
    const { seconds } = await runClosedLoop({
      window: WINDOW,
      count: calls,
      append: (index) => stream.appendMany(groups[index % groups.length]!),
    });
    const peakBytes = endWatch();
    delay.disable();
    await store.flush();
    return {
      ...valuesOf(calls, seconds, process.cpuUsage(processor)),
      'peak memory': peakBytes,
      'event-loop delay p99': delay.percentile(99) / NANOSECONDS_PER_MILLISECOND,
    };
  };
  const round = takeTurns(() => {
    const baselineCalls = Math.min(calls, Math.ceil(BASELINE_BYTES_MAX / groupBytes));
    const processor = process.cpuUsage();
    const { seconds } = baseline.burst(pool, baselineCalls * GROUP_RECORDS);
    const used = process.cpuUsage(processor);
    const callMilliseconds = (used.user + used.system) / 1_000 / baselineCalls;
    return { ...valuesOf(baselineCalls, seconds, used), 'event-loop delay p99': WINDOW * callMilliseconds };
  }, millrace);
  return {
    round: async () => {
      const values = await round();
      calls = Math.ceil(setting.sustainedBytes / groupBytes);
      return values;
    },
    close: async () => {
      baseline.close();
      await store.close();
    },
  };
}

function valuesOf(calls: number, seconds: number, processor: NodeJS.CpuUsage): Values {
  const records = calls * GROUP_RECORDS;
  const processorSeconds = (processor.user + processor.system) / 1e6;
  return {
    bytes: (records * RECORD_BYTES) / seconds,
    rate: records / seconds,
    'processor time a million records': processorSeconds / (records / MILLION),
  };
}

/** Returns a function that ends the watch and returns the peak of the resident memory. */
function watchMemory(): () => number {
  const samples = [process.memoryUsage.rss()];
  const timer = setInterval(() => samples.push(process.memoryUsage.rss()), SAMPLE_INTERVAL);
  return () => {
    clearInterval(timer);
    return Math.max(...samples, process.memoryUsage.rss());
  };
}
