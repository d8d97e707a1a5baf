/** The two steps of a sample of logs, each in a process of its own. CPU time is that of the whole process. */
import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { spreadOf } from '../../statistics.ts';
import type { Values } from '../../workload.ts';
import { reservedBytes } from '../adapters/millrace.ts';
import { diskBytes } from '../disk.ts';
import type { PeerJob } from '../job.ts';
import { processorSeconds } from '../processor.ts';
import type { Layout, LogEngine } from './engine.ts';
import { answerOf, linesIn, readInput } from './input.ts';

/** Milliseconds in which an engine's threads finish starting, so that the first query does not pay for that. */
const START_UP = 300;

type Place = Pick<PeerJob, 'dir' | 'window'>;

/** `name` is a checkout of millrace, `node:sqlite` or `DuckDB`. */
async function openEngine(name: string, dir: string, layout: Layout): Promise<LogEngine> {
  if (name === 'node:sqlite') return (await import('./sqlite.ts')).openSqlite(dir, layout);
  if (name === 'DuckDB') return (await import('./files.ts')).openFiles(dir, layout);
  return (await import('./millrace.ts')).openMillrace(name, dir, layout);
}

export async function loadLogs(name: string, { dir, window }: Place): Promise<Values> {
  const input = readInput(dirname(dir));
  await using lines = await open(linesIn(dirname(dir)));
  const engine = await openEngine(name, dir, input);
  const [ingest] = await timed(async () => {
    const inFlight: Promise<unknown>[] = [];
    // Each body is read on its own, so it arrives in a turn of the event loop of its own, as a request would.
    for (const bytes of input.bodyBytes) {
      const { buffer } = await lines.read(Buffer.allocUnsafe(bytes), 0, bytes);
      if (inFlight.push(engine.ingest(buffer)) === window) await Promise.all(inFlight.splice(0));
    }
    await Promise.all(inFlight);
    await engine.flush?.();
  });
  const [packing] = await timed(() => engine.pack());
  await engine[Symbol.asyncDispose]();
  const reserved = name === 'node:sqlite' || name === 'DuckDB' ? 0 : reservedBytes(dir);
  return { ingest, packing, 'bytes at rest': diskBytes(dir) - reserved, reserved, records: input.lines };
}

/** Throws if an answer is not the right one, so all engines that pass have given the same. */
export async function queryLogs(name: string, { dir }: Place): Promise<Values> {
  const input = readInput(dirname(dir));
  await using engine = await openEngine(name, dir, input);
  await sleep(START_UP);
  const samples: Record<string, number[]> = {};
  for (const { figure, query, answer } of input.questions) {
    const [seconds, lines] = await timed(() => engine.find(query));
    const found = answerOf(lines, input);
    if (found !== answer) throw new Error(`${JSON.stringify(query)} must find ${answer}, but found ${found}`);
    (samples[figure] ??= []).push(1_000 * seconds);
    if (query.kind === 'lookup') (samples['matches'] ??= []).push(lines.length);
  }
  return Object.fromEntries(Object.entries(samples).map(([figure, all]) => [figure, spreadOf(all).median]));
}

async function timed<Result>(work: () => Promise<Result>): Promise<[seconds: number, result: Result]> {
  const before = processorSeconds({});
  const result = await work();
  return [processorSeconds({}) - before, result];
}
