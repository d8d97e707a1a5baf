/** The process that ages a store, or the one that reads it afterwards. */
import { recordPool } from '../../src/products/load/records.ts';
import { KIB } from '../../src/limits/limits.ts';
import { FastClock, untilIdle } from '../fast-clock.ts';
import { diskBytes } from '../peers/disk.ts';
import { processorSeconds } from '../peers/processor.ts';
import { answer, jobOf } from '../processes.ts';
import { spreadOf } from '../statistics.ts';
import { millraceEngine } from './millrace.ts';
import {
  type Engine,
  KEYS,
  type ReaderFigures,
  type Reading,
  type Scenario,
  streamChooser,
  type WriterFigures,
} from './scenario.ts';
import { sqliteEngine } from './sqlite.ts';
import { watchStalls } from './stalls.ts';

const READING_BYTES = 120;
const ROUND = 10_000;
const REST = 3 * 3_600_000;
const REST_STEP = 5 * 60_000;
const STREAMS_READ = 200;

async function engineOf(scenario: Scenario): Promise<Engine> {
  return scenario.engine === 'sqlite' ? sqliteEngine(scenario) : millraceEngine(scenario);
}

async function age(scenario: Scenario): Promise<WriterFigures> {
  const clock = new FastClock();
  const engine = await engineOf(scenario);
  const [pool, choose, counts] = [
    recordPool(READING_BYTES),
    streamChooser(scenario),
    new Uint32Array(scenario.streams),
  ];
  function* readings(): Generator<Reading> {
    for (let index = 0; index < scenario.perRound; index += 1) {
      const stream = choose();
      const sequence = counts[stream]!++;
      yield { stream, sequence, value: pool[(stream + sequence) % pool.length]! };
    }
  }
  const before = processorSeconds({});
  const writer = await engine.writer();
  const longestStall = watchStalls();
  const wait = async (milliseconds: number): Promise<void> => {
    await clock.advance(milliseconds);
    do await untilIdle();
    while (writer.isBusy());
  };
  for (let round = 0; round < scenario.readings; round += 1) {
    await writer.round(readings());
    await wait(ROUND);
  }
  for (let rested = 0; rested < REST; rested += REST_STEP) await wait(REST_STEP);
  return {
    ...(await writer.close()),
    longestStall: longestStall(),
    processorSeconds: processorSeconds({}) - before,
    diskBytes: diskBytes(scenario.dir),
  };
}

async function read(scenario: Scenario): Promise<ReaderFigures> {
  const [choose, counts] = [streamChooser(scenario), new Uint32Array(scenario.streams)];
  for (let left = scenario.readings * scenario.perRound; left > 0; left -= 1) counts[choose()]!++;
  const engine = await engineOf(scenario);
  const times: number[] = [];
  let start = performance.now();
  const reader = await engine.reader();
  for (let sample = 0; sample < STREAMS_READ; sample += 1) {
    let stream = Math.floor((sample * scenario.streams) / STREAMS_READ);
    while (counts[stream] === 0) stream = (stream + 1) % scenario.streams;
    const [found, written] = [(await reader.read(stream)) / READING_BYTES, counts[stream]!];
    const least = scenario.shape === 'keyed' ? Math.min(KEYS, written) : written;
    if (found < least || found > written) throw new Error(`stream ${stream} has ${found} of ${written} readings`);
    times.push(performance.now() - start);
    start = performance.now();
  }
  const readerBytes = process.resourceUsage().maxRSS * KIB;
  await reader.close();
  return { firstRead: times[0]!, medianRead: spreadOf(times.slice(1)).median, readerBytes };
}

const job = jobOf<Scenario & { readonly role: 'writer' | 'reader' }>();
await answer(await (job.role === 'writer' ? age(job) : read(job)));
