/** millrace with its default options. */
import { pathToFileURL } from 'node:url';
import type * as Millrace from '../../src/index.ts';
import { MIB } from '../../src/limits/limits.ts';
import { entryIn } from '../paths.ts';
import { type Engine, KEYS, type Reader, type Reading, type Scenario, type Writer } from './scenario.ts';

const APPENDS_AT_ONCE = 1_000;
/** A thousand calls of `store.stream()` in one tick would be the longest stall, and hide those of maintenance. */
const OPENINGS_AT_ONCE = 100;
/** Beyond this many streams, an application would not keep a handle for each. */
const HANDLES_MAX = 100_000;
const PEAK_FACTOR = 3;
const SAMPLE_INTERVAL = 5_000;

export async function millraceEngine(scenario: Scenario): Promise<Engine> {
  const { checkout, dir } = scenario;
  const { open } = (await import(pathToFileURL(entryIn(checkout)).href)) as typeof Millrace;
  return {
    writer: async () => writerOf(await open({ dir }), scenario),
    reader: async () => readerOf(await open({ dir, readOnly: true })),
  };
}

/** The runs of the store, and how many it may have at rest. */
function runsOf(store: Millrace.Store): { runs: number; bound: number } {
  const { runs, streams, committedBytes } = store.stats().objects;
  return { runs, bound: 100_000 + 6 * streams + Math.floor(committedBytes / MIB) };
}

function writerOf(store: Millrace.Store, { shape, streams }: Scenario): Writer {
  const handles = new Map<number, Millrace.Stream>();
  const appendTo = (handle: Millrace.Stream, { sequence, value }: Reading): Promise<number> =>
    shape === 'keyed' ? handle.append(value, { key: `sensor-${sequence % KEYS}` }) : handle.append(value);
  const openAndAppend = async (reading: Reading): Promise<number> => {
    const handle = await store.stream(`device-${reading.stream}`, shape === 'keyed' ? { cleanup: 'compact' } : {});
    if (streams <= HANDLES_MAX) handles.set(reading.stream, handle);
    return appendTo(handle, reading);
  };
  let peak = runsOf(store);
  const sampling = setInterval(() => {
    const now = runsOf(store);
    if (now.runs > peak.runs) peak = now;
  }, SAMPLE_INTERVAL);
  return {
    async round(readings) {
      const pending: Promise<number>[] = [];
      for (const reading of readings) {
        const handle = handles.get(reading.stream);
        pending.push(handle === undefined ? openAndAppend(reading) : appendTo(handle, reading));
        const most = handle === undefined ? OPENINGS_AT_ONCE : APPENDS_AT_ONCE;
        if (pending.length >= most) await Promise.all(pending.splice(0));
      }
      await Promise.all(pending);
    },
    isBusy() {
      const { flush, compaction } = store.stats();
      return flush!.running + flush!.waiting + compaction!.running > 0;
    },
    async close() {
      clearInterval(sampling);
      const rest = runsOf(store);
      const { flush, compaction } = store.stats();
      await store.close();
      return {
        restRuns: rest.runs,
        restBound: rest.bound,
        peakRuns: peak.runs,
        peakBound: PEAK_FACTOR * peak.bound,
        writeAmplification: 1 + compaction!.writtenBytes / flush!.storedBytes,
      };
    },
  };
}

function readerOf(store: Millrace.Store): Reader {
  return {
    async read(stream) {
      const handle = await store.stream(`device-${stream}`);
      let bytes = 0;
      for await (const { value } of handle.read({ from: 'first' })) bytes += value?.length ?? 0;
      return bytes;
    },
    close: () => store.close(),
  };
}
