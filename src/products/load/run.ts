/** Runs a load test on a store: streams, followers, senders and samples, from the first record to the last answer. */
import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { machineFacts } from '../command/machine.ts';
import { throwIfAborted } from '../../errors/aborted.ts';
import type { Warn } from '../../text/input-forms.ts';
import { awaitFollowers, connect } from './connecting.ts';
import type { ConsumerWatch } from './consumer-watch.ts';
import { Follower } from './follower.ts';
import type { LoadOptions } from './options.ts';
import { connectionsOf, type Plan } from './plan.ts';
import { segmentsOf } from './profile.ts';
import { LOAD_RESULT_VERSION, type LoadFigures } from './result.ts';
import { Sampler } from './sampler.ts';
import { type LoadSource, Sender } from './sender.ts';
import { preciseNow } from './stamp.ts';
import { producersOf, type Target, type TargetStream } from './targets.ts';
import type { Ledger } from './ledger.ts';
import { makerOf, type OwnRecords, recordsOfParts } from './makers.ts';
import type { PayloadFile } from './payload-file.ts';
import type { LoadSettings } from './settings.ts';
import { ThreadSender } from './thread-sender.ts';

/** Samples of a test, and the least time between two. */
const SAMPLES = 240;
const SAMPLE_INTERVAL_MIN = 250;
const MILLISECONDS = 1_000;
const MICROSECONDS_PER_SECOND = 1e6;
/** From the last thing that is opened to the first record. */
const LEAD = 50;
/** How long followers may take to read the rest. */
const FOLLOW_LIMIT = 30_000;
const FOLLOW_POLL = 5;

export interface Run {
  readonly settings: LoadSettings;
  readonly ledger: Ledger | undefined;
  /** Without either, records are made up. */
  readonly payload: PayloadFile | undefined;
  readonly own: OwnRecords | undefined;
  readonly plan: Plan;
  /** Of its streams. That of the settings covers all trials of a search. */
  readonly prefix: string;
  /** How the test is repeated. */
  readonly command: string;
  readonly signal: AbortSignal;
  readonly warn: Warn;
  readonly progress: LoadOptions['progress'];
  /** Without it, the target's own consumers are not measured. */
  readonly watch?: ConsumerWatch | undefined;
}

/** An aborted test ends early, with what it found until then. */
export async function runLoad(target: Target, streams: readonly TargetStream[], run: Run): Promise<LoadFigures> {
  const { settings, plan, signal, watch } = run;
  const senders: LoadSource[] = [];
  const followers: Follower[] = [];
  try {
    if (settings.threads === 0) senders.push(await startHere(streams, run));
    while (senders.length < settings.threads) senders.push(await startThread(senders.length, target, streams, run));
    await connect(target, senders, run);
    while (followers.length < settings.followers) {
      followers.push(new Follower(streams[followers.length % streams.length] as TargetStream, plan));
    }
    await awaitFollowers(followers, run);
    await watch?.prepare();
    // A server's arrive in time for the first sample.
    target.stats();
    // This compiles the code and touches the memory. Nothing of it is counted.
    await Promise.all(senders.map((sender) => sender.run(plan.warmUp, preciseNow(), signal)));
    await watch?.start();
    throwIfAborted(signal);
    for (const sender of senders) {
      for (const code of sender.takeCounts().failed.keys())
        run.warn(`records of the warm-up were refused with ${code}`);
    }
    return await measure(target, senders, followers, run);
  } finally {
    watch?.stop();
    await Promise.all([...followers, ...senders].map((part) => part.stop()));
  }
}

async function measure(
  target: Target,
  senders: readonly LoadSource[],
  followers: readonly Follower[],
  { settings, plan, command, progress, watch, signal: interruption }: Run,
): Promise<LoadFigures> {
  const startedAt = new Date().toISOString();
  const start = preciseNow() + LEAD;
  for (const follower of followers) follower.start = start;
  const sampler = new Sampler({ target, senders, followers, watch, segments: segmentsOf(settings), start });
  const failed = new AbortController();
  const signal = AbortSignal.any([interruption, failed.signal]);
  setMaxListeners(0, signal);
  const takeSample = (): void => {
    try {
      const sample = sampler.take();
      const { acknowledged, sent, bytes } = sampler.totals;
      progress?.({ sample, acknowledged, total: plan.records - plan.measured.firstId, recordBytes: bytes / sent || 0 });
    } catch (error) {
      failed.abort(error);
    }
  };
  const timer = setInterval(takeSample, Math.max(SAMPLE_INTERVAL_MIN, (settings.seconds * MILLISECONDS) / SAMPLES));
  const processor = process.cpuUsage();
  let seconds: number;
  let followersCaughtUp: number;
  let used: NodeJS.CpuUsage;
  let consumers: LoadFigures['consumers'];
  try {
    await Promise.all(senders.map((sender) => sender.run(plan.measured, start, signal)));
    seconds = (preciseNow() - start) / MILLISECONDS;
    const draining = watch?.drain(signal);
    followersCaughtUp = await catchUp(followers, signal);
    used = process.cpuUsage(processor);
    consumers = await draining;
  } finally {
    clearInterval(timer);
    sampler.end();
  }
  failed.signal.throwIfAborted();
  const { sent, bytes } = sampler.totals;
  return figuresOf(target, sampler, senders, {
    command,
    startedAt,
    settings: sent === 0 ? settings : { ...settings, recordBytes: Math.round(bytes / sent) },
    seconds,
    followersCaughtUp,
    ...(consumers && { consumers }),
    ...(signal.aborted && { interrupted: String(signal.reason) }),
    processorSeconds: (used.user + used.system) / MICROSECONDS_PER_SECOND,
  });
}

/** Waits until followers have read all; returns how many have. */
async function catchUp(followers: readonly Follower[], signal: AbortSignal): Promise<number> {
  const limit = preciseNow() + FOLLOW_LIMIT;
  const waits = followers.map(async (follower) => {
    // An end that is not known is never reached.
    const end = await follower.stream.nextOffset().catch(() => Infinity);
    while (follower.nextOffset < end) {
      if (end === Infinity || follower.hasEnded || signal.aborted || preciseNow() > limit) return false;
      await sleep(FOLLOW_POLL);
    }
    return !follower.hasEnded;
  });
  return (await Promise.all(waits)).filter(Boolean).length;
}

type Found = Pick<
  LoadFigures,
  | 'command'
  | 'startedAt'
  | 'settings'
  | 'seconds'
  | 'followersCaughtUp'
  | 'consumers'
  | 'processorSeconds'
  | 'interrupted'
>;

function figuresOf(target: Target, sampler: Sampler, senders: readonly LoadSource[], found: Found): LoadFigures {
  const { objects, ring, compaction } = target.stats() ?? {};
  const { totals, samples } = sampler;
  return {
    version: LOAD_RESULT_VERSION,
    kind: 'load',
    machine: machineFacts(found.settings.dir ?? '.'),
    ...found,
    slots: ring?.slots ?? 0,
    slotBytes: ring?.slotBytes ?? 0,
    sent: totals.sent,
    acknowledged: totals.acknowledged,
    unsent: senders.reduce((sum, { unsent }) => sum + unsent, 0),
    unanswered: senders.reduce((sum, { inFlight }) => sum + inFlight, 0),
    failed: Object.fromEntries(totals.failed),
    received: totals.received,
    latency: totals.latency.percentiles(),
    endToEnd: totals.endToEnd.percentiles(),
    lateness: totals.lateness.percentiles(),
    heldSeconds: Math.max(...senders.map(({ held }) => held)) / MILLISECONDS,
    senderUtilization: Math.max(...senders.map(({ utilization }) => utilization)),
    latencyCurve: totals.latency.curve(),
    endToEndCurve: totals.endToEnd.curve(),
    peakResidentBytes: totals.peakResidentBytes,
    storedBytes: objects?.committedBytes ?? 0,
    compaction: {
      jobs: samples.at(-1)?.compactionJobs ?? 0,
      readBytes: compaction?.readBytes ?? 0,
      writtenBytes: compaction?.writtenBytes ?? 0,
    },
    samples,
  };
}

async function startHere(streams: readonly TargetStream[], run: Run): Promise<LoadSource> {
  const { settings, ledger, payload, own } = run;
  const { producers, publishers } = settings;
  const appenders = await producersOf([...streams.keys()], producers, ledger, (stream, producer) =>
    (streams[stream] as TargetStream).appender(publishers ? `producer-${producer}` : undefined),
  );
  const maker = makerOf(settings, payload === undefined ? own : await recordsOfParts(payload.nextPart));
  return new Sender({ ...settings, connections: connectionsOf(settings), number: 0, appenders, maker });
}

/** Every thread has a share of the rate, the streams, the producers and the connections. */
async function startThread(
  number: number,
  target: Target,
  streams: readonly TargetStream[],
  { settings, ledger, payload }: Run,
): Promise<LoadSource> {
  const { threads, producers } = settings;
  const shares = { producers: Math.ceil(producers / threads), connections: connectionsOf(settings) };
  const names = streams.map(({ name }, index) => [index, name] as const);
  const data = {
    number,
    access: await target.threadAccess(),
    streams: new Map(names.filter(([index]) => index % threads === number)),
    settings: { ...settings, ...shares },
    ledger: ledger?.memory,
  };
  return ThreadSender.start(data, payload);
}
