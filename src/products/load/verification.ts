/** Holds what the streams contain against what was acknowledged. */
import { messageOf } from '../../base/any-error.ts';
import { sideBySide } from '../../base/side-by-side.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { Ledger } from './ledger.ts';
import { keyNumberOf } from './plan.ts';
import type { LoadFault, LoadVerification } from './result.ts';
import type { LoadSettings } from './settings.ts';
import type { TargetStream } from './targets.ts';

const EXAMPLES_OF_A_KIND = 3;
const STREAMS_AT_ONCE = 4;

type ReadStream = Pick<TargetStream, 'name' | 'read'>;
type Keys = Pick<LoadSettings, 'keys' | 'threads'>;

export class Verifier {
  readonly #ledger: Ledger;
  readonly #streams: readonly ReadStream[];
  readonly #settings: Keys;
  /** By id. */
  readonly #seen: Uint8Array;
  readonly #counts = { acknowledged: 0, read: 0, lost: 0, repeated: 0, outOfOrder: 0, unacknowledged: 0, compacted: 0 };
  readonly #examples: LoadFault[] = [];
  /**
   * By stream and key, the last record that was read: its id, or -1 minus its offset if it was not acknowledged. In
   * shards, because a map holds only 2^24 entries.
   */
  readonly #latest: Map<number, number>[] = Array.from({ length: 61 }, () => new Map<number, number>());

  constructor(ledger: Ledger, streams: readonly ReadStream[], settings: Keys) {
    this.#ledger = ledger;
    this.#streams = streams;
    this.#settings = settings;
    this.#seen = new Uint8Array(ledger.entries.length);
  }

  async verify(signal: AbortSignal): Promise<LoadVerification> {
    const counts = this.#counts;
    const examples = this.#examples;
    // An acknowledgement that comes during the read promises nothing about it.
    const due = new Uint8Array(this.#seen.length).map((_, id) => Number(this.#ledger.streamOf(id) !== undefined));
    counts.acknowledged = due.reduce((sum, one) => sum + one, 0);
    try {
      await sideBySide([...this.#streams.keys()], (stream) => this.#read(stream, signal), STREAMS_AT_ONCE);
    } catch (error) {
      if (!isMillraceError(error)) throw error;
      return { ok: false, ...counts, examples, error: `${error.code}: ${messageOf(error)}` };
    }
    for (let id = 0; id < due.length; id += 1) if (due[id] === 1 && this.#seen[id] === 0) this.#missing(id);
    return { ok: examples.length === 0, ...counts, examples };
  }

  #latestOf(stream: number, id: number): readonly [shard: Map<number, number>, key: number] {
    const key = keyNumberOf(id, this.#settings) * this.#streams.length + stream;
    return [this.#latest[key % this.#latest.length] as Map<number, number>, key];
  }

  async #read(stream: number, signal: AbortSignal): Promise<void> {
    const ledger = this.#ledger;
    let previous: number | undefined;
    for await (const { ids, offsets } of (this.#streams[stream] as ReadStream).read(false, signal)) {
      this.#counts.read += ids.length;
      for (const [at, id] of ids.entries()) {
        if (!this.#see(stream, id, offsets[at] as number) || ledger.streamOf(id) === undefined) continue;
        if (previous !== undefined && ledger.precedes(id, previous)) this.#fault('outOfOrder', stream, id);
        previous = id;
      }
    }
  }

  /** Returns whether it is the first copy of a record that may be in this stream. */
  #see(stream: number, id: number, offset: number): boolean {
    const acknowledgedIn = this.#ledger.streamOf(id);
    if (this.#seen[id] === 1) this.#fault('repeated', stream, id);
    else if (acknowledgedIn !== stream) this.#counts.unacknowledged += 1;
    if (this.#seen[id] !== 0 || (acknowledgedIn ?? stream) !== stream) return false;
    this.#seen[id] = 1;
    if (this.#settings.keys > 0) {
      const [shard, key] = this.#latestOf(stream, id);
      shard.set(key, acknowledgedIn === undefined ? -1 - offset : id);
    }
    return true;
  }

  /** Key compaction may remove a record if a later one has its key. */
  #missing(id: number): void {
    const stream = this.#ledger.streamOf(id) as number;
    const [shard, key] = this.#settings.keys > 0 ? this.#latestOf(stream, id) : [undefined, 0];
    const latest = shard?.get(key);
    const isReplaced =
      latest !== undefined &&
      (latest < 0 ? -1 - latest > this.#ledger.placeOf(id) : !this.#ledger.precedes(latest, id));
    if (isReplaced) this.#counts.compacted += 1;
    else this.#fault('lost', stream, id);
  }

  #fault(kind: LoadFault['kind'], stream: number, record: number): void {
    if (++this.#counts[kind] > EXAMPLES_OF_A_KIND) return;
    this.#examples.push({ kind, stream: (this.#streams[stream] as ReadStream).name, record });
  }
}
