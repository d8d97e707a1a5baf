/**
 * Writes the commit log, and applies what is durable to the table. Calls must not overlap. The log is kept short
 * by snapshots, because key compaction may be late, paused or switched off.
 */
import { required } from '../../../base/assert.ts';
import { textBytes } from '../../../base/write-text.ts';
import { isMillraceError } from '../../../errors/millrace-error.ts';
import type { Stream } from '../../../index.ts';
import { ownedOffset, rangeOf } from '../../../internal.ts';
import { MIB } from '../../../limits/limits.ts';
import type { BrokerContext } from '../api.ts';
import { type Checkpoint, type Commit, encode, type Entry } from './format.ts';
import { CHECKPOINT_STREAM, isWhole, LOG_STREAM, type Recovered } from './recovery.ts';
import { bytesOf, type CommitTable } from './table.ts';

const STEP_BYTES: number = MIB;
/** By how much the record of a commit may grow when its mirror is filled in. */
const MIRROR_BYTES = 32;
/** By how much the log may exceed twice the table. */
const SLACK_BYTES: number = 4 * MIB;

/** An entry, or a commit with a consumer offset to store in the same batch. */
export type Write = Entry | { readonly commit: Commit; readonly stream: Stream; readonly mirror: number };

export class CommitLog {
  readonly table: CommitTable;
  readonly #context: BrokerContext;
  #stream: Stream | undefined;
  /** Absent while the log may differ from the table. */
  #checkpoint: Checkpoint | undefined;
  #bytes: number;

  constructor(context: BrokerContext, { table, stream, checkpoint, bytes }: Recovered) {
    this.#context = context;
    this.table = table;
    this.#stream = stream;
    this.#checkpoint = checkpoint;
    this.#bytes = bytes;
  }

  /** Whether the store takes a record of that size. Only after `prepare`. */
  fits(entry: Entry): boolean {
    return textBytes(encode(entry)) + MIRROR_BYTES <= this.#prepared.maxRecordBytes;
  }

  /** Creates the log, or writes it anew if it has grown long or somebody has removed records from it. */
  async prepare(): Promise<void> {
    if (this.#checkpoint !== undefined && this.#bytes <= 2 * this.table.bytes + SLACK_BYTES) {
      if (await isWhole(this.#stream, this.#checkpoint).catch(falseIfDeleted)) return;
      this.#context.settings.onError(new Error(`${LOG_STREAM} has lost records, and is written again from memory`));
    }
    await this.#rewrite();
  }

  /** As `prepare`, but creates no log for a store that never had one. */
  async repair(): Promise<void> {
    if (this.#stream !== undefined) await this.prepare();
  }

  /** Only after `prepare`. If it fails, a prefix may have been written. */
  async write(writes: Iterable<Write>): Promise<void> {
    let step: Write[] = [];
    let bytes = 0;
    for (const write of writes) {
      step.push(write);
      bytes += bytesOf(entryOf(write));
      if (bytes < STEP_BYTES) continue;
      await this.#step(step);
      [step, bytes] = [[], 0];
    }
    if (step.length > 0) await this.#step(step);
  }

  get #prepared(): Stream {
    return required(this.#stream, 'the commit log is prepared');
  }

  /** A batch that is refused is halved, until it fits or the mirror that is at fault can be left out. */
  async #step(writes: readonly Write[]): Promise<void> {
    try {
      await this.#append(writes);
    } catch (error) {
      const [first] = writes;
      if (isRefusal(error) && writes.length > 1) {
        await this.#step(writes.slice(0, writes.length >> 1));
        return this.#step(writes.slice(writes.length >> 1));
      }
      if (isRefusal(error) && first !== undefined && 'commit' in first) return this.#step([first.commit]);
      // The batch may have been stored all the same.
      this.#checkpoint = undefined;
      throw error;
    }
  }

  async #append(writes: readonly Write[]): Promise<void> {
    const entries = writes.map(entryOf);
    const batch = this.#context.fencedBatch().append(this.#prepared, entries.map(encode));
    for (const write of writes) {
      // A running consumer of `millrace/consume` with the group's name owns that offset.
      if ('commit' in write && ownedOffset(write.stream, write.commit.group, write.mirror) === undefined)
        batch.storeOffset(write.stream, write.commit.group, write.mirror);
    }
    await batch.commit();
    for (const entry of entries) {
      this.table.apply(entry);
      this.#bytes += bytesOf(entry);
    }
  }

  /** A crash before the new checkpoint leaves a part of the snapshot, whose replay changes nothing. */
  async #rewrite(): Promise<void> {
    const { store, settings } = this.#context;
    this.#checkpoint = undefined;
    const checkpoints = await store.stream(CHECKPOINT_STREAM);
    const stream = (this.#stream = await store.stream(LOG_STREAM));
    for (const each of [checkpoints, stream]) {
      const { cleanup, retention } = each.config;
      if (cleanup !== 'delete' || Object.keys(retention).length > 0)
        await each.configure({ cleanup: 'delete', retention: null });
    }
    const { durableOffset: from, epoch } = await rangeOf(stream);
    this.#bytes = 0;
    await this.write(this.table.snapshot());
    const checkpoint: Checkpoint = { type: 'checkpoint', streamId: stream.streamId, epoch, from };
    const offsets = await this.#context
      .fencedBatch()
      .append(checkpoints, [encode(checkpoint)])
      .commit();
    this.#checkpoint = checkpoint;
    if (from > 0) await Promise.all([stream.trim(from), checkpoints.trim(offsets.at(-1) ?? 0)]).catch(settings.onError);
  }
}

function entryOf(write: Write): Entry {
  return 'commit' in write ? { ...write.commit, mirror: write.mirror } : write;
}

/** Whether a batch with less in it could succeed. */
function isRefusal(error: unknown): boolean {
  if (!isMillraceError(error) || error.code === 'ERR_MILLRACE_OFFSET_CONFLICT') return false;
  return !error.retryable || error.code === 'ERR_MILLRACE_STREAM_HELD';
}

function falseIfDeleted(error: unknown): false {
  if (isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) return false;
  throw error;
}
