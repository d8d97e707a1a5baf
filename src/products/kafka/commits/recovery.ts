/** Replays the commit log from its checkpoint. Throws if commits may be missing. */
import { Slicer } from '../../../base/slices.ts';
import type { Stream } from '../../../index.ts';
import { rangeOf } from '../../../internal.ts';
import type { BrokerContext } from '../api.ts';
import { type Checkpoint, decode } from './format.ts';
import { bytesOf, CommitTable, ENTRY_BYTES } from './table.ts';

export const LOG_STREAM = '@kafka-commits';
/** A stream of its own, so that a deleted log differs from one that never was. */
export const CHECKPOINT_STREAM = '@kafka-checkpoint';
/** For `Slicer`. */
export const ENTRY_WORK = 8;

export interface Recovered {
  readonly table: CommitTable;
  readonly stream: Stream | undefined;
  readonly checkpoint: Checkpoint | undefined;
  /** Of the replayed entries, by `bytesOf`. */
  readonly bytes: number;
}

export async function recoverCommits({ store, settings }: BrokerContext): Promise<Recovered> {
  const checkpoint = await lastCheckpoint(await store.findStream(CHECKPOINT_STREAM));
  const stream = await store.findStream(LOG_STREAM);
  if (checkpoint !== undefined && !(await isWhole(stream, checkpoint))) {
    throw new Error('it was deleted, trimmed or truncated');
  }
  const [table, slicer] = [new CommitTable(), new Slicer()];
  let [bytes, foreign] = [0, 0];
  for await (const { value } of stream?.read({ from: checkpoint?.from ?? 'first' }) ?? []) {
    await slicer.spend(ENTRY_WORK);
    const entry = decode(String(value));
    if (entry === undefined || entry.type === 'checkpoint') foreign += 1;
    else {
      table.apply(entry);
      bytes += bytesOf(entry);
    }
  }
  if (foreign > 0) settings.onError(new Error(`ignored records in ${LOG_STREAM} that are not commits: ${foreign}`));
  return { table, stream, checkpoint, bytes: bytes + foreign * ENTRY_BYTES };
}

export async function isWhole(stream: Stream | undefined, checkpoint: Checkpoint): Promise<boolean> {
  if (stream?.streamId !== checkpoint.streamId) return false;
  const { firstOffset, epoch } = await rangeOf(stream);
  return firstOffset <= checkpoint.from && epoch === checkpoint.epoch;
}

async function lastCheckpoint(stream: Stream | undefined): Promise<Checkpoint | undefined> {
  for await (const { value } of stream?.read({ reverse: true }) ?? []) {
    const stored = decode(String(value));
    if (stored?.type === 'checkpoint') return stored;
  }
  return undefined;
}
