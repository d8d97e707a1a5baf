/** Who sends the records: this thread, or several with producers of their own. */
import type { Ledger } from './ledger.ts';
import { makerOf, type OwnRecords, recordsOfParts } from './makers.ts';
import type { PayloadFile } from './payload-file.ts';
import { connectionsOf } from './plan.ts';
import { type LoadSource, Sender } from './sender.ts';
import type { LoadSettings } from './settings.ts';
import { producersOf, type Target, type TargetStream } from './targets.ts';
import { ThreadSender } from './thread-sender.ts';

export interface Sending {
  readonly settings: LoadSettings;
  readonly ledger: Ledger | undefined;
  /** Without either, records are made up. */
  readonly payload: PayloadFile | undefined;
  readonly own: OwnRecords | undefined;
}

export async function startHere(streams: readonly TargetStream[], sending: Sending): Promise<LoadSource> {
  const { settings, ledger, payload, own } = sending;
  const { producers, publishers } = settings;
  const appenders = await producersOf([...streams.keys()], producers, ledger, (stream, producer) =>
    (streams[stream] as TargetStream).appender(publishers ? `producer-${producer}` : undefined),
  );
  const maker = makerOf(settings, payload === undefined ? own : await recordsOfParts(payload.nextPart));
  return new Sender({ ...settings, connections: connectionsOf(settings), number: 0, appenders, maker });
}

/** Every thread has a share of the rate, the streams, the producers and the connections. */
export async function startThread(
  number: number,
  target: Target,
  streams: readonly TargetStream[],
  { settings, ledger, payload }: Sending,
): Promise<LoadSource> {
  const { threads, producers } = settings;
  const shares = {
    producers: Math.ceil(producers / threads),
    connections: connectionsOf(settings),
  };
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
