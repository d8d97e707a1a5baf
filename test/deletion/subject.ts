/** A store and its model, changed together. */
import { SeededRandom } from '../../src/base/random.ts';
import type { OpenOptions, Store, Stream } from '../../src/index.ts';
import type { StreamChanges } from '../../src/stream/stream-options.ts';
import { SMALL_JOB_LIMITS } from '../support/small-jobs.ts';
import { collect } from '../support/test-store.ts';
import type { Batch, Change, History, Name } from './history.ts';
import type { Machine } from './machine.ts';
import { ModelStream } from './model.ts';
import { checkExpired, checkRead, valueOf } from './oracle.ts';

const KINDS: Readonly<Record<Name, StreamChanges>> = {
  plain: { compression: 'none' },
  packed: { compression: 'zstd' },
  keyed: { compression: 'lz4', cleanup: 'compact' },
};

export class Subject {
  store!: Store;
  /** Deleted ones too. */
  readonly streams: ModelStream[] = [];
  readonly #current = new Map<string, ModelStream>();
  /** Only a change opens a stream, so that others stay unopened for the rest of the history. */
  readonly #opened = new Map<string, Stream>();
  readonly #machine: Machine;
  readonly #history: History;
  readonly #options: Partial<OpenOptions>;
  readonly #random = new SeededRandom(1);
  #serial = 0;
  #opens = 0;

  constructor(machine: Machine, history: History, options: Partial<OpenOptions>) {
    this.#machine = machine;
    this.#history = history;
    this.#options = options;
  }

  async open(): Promise<void> {
    const isManual = this.#history.by === 'compact';
    this.#opened.clear();
    const { wal } = this.#options;
    const { compression: modes = [], smallJobs } = this.#history;
    const compression = modes[this.#opens++ % modes.length] ?? 'auto';
    const options = { ...this.#options, wal: typeof wal === 'object' && { ...wal, compression } };
    const compaction = { ...smallJobs, ...(isManual && { deleteGrace: 0 }) };
    this.store = await this.#machine.open({ ...options, compaction }, smallJobs && SMALL_JOB_LIMITS);
    if (isManual) this.store.pauseCompaction();
    // Size retention removes whole runs, so only the store can say when a record dies of it.
    this.store.on('trim', ({ stream, firstOffset }) => this.#retained(stream, firstOffset));
  }

  async change(change: Change): Promise<void> {
    if (change.do === 'flush') return this.store.flush();
    if (change.do === 'delete') return this.#delete(change.stream);
    const { stream, model } = await this.#stream(change.stream);
    if (change.do === 'configure') {
      await stream.configure(change.options);
      model.configure(change.options, this.#machine.now);
      return;
    }
    if ('batches' in change) return this.#append(stream, model, change.batches, change.do === 'publish');
    const { firstOffset } = await stream.info();
    const offset = firstOffset + Math.floor(((model.nextOffset - firstOffset) * change.percent) / 100);
    if (change.do === 'trim') {
      await stream.trim(offset);
      model.trim(offset, this.#machine.now);
    } else if (change.do === 'storeOffset') {
      if (offset > 0) await stream.storeOffset(`consumer ${change.percent}`, offset - 1, { durable: true });
    } else if (this.#options.wal !== false) {
      await stream.truncate({ after: offset - 1 });
      model.truncate(offset, this.#machine.now);
    }
  }

  /** Checks what the open streams return. At the end, opens the others too, and expects no expired tombstone. */
  async read(isEnd: boolean): Promise<void> {
    for (const [name, model] of this.#current) {
      const stream = isEnd ? await this.store.stream(name) : this.#opened.get(name);
      if (stream === undefined) continue;
      const read = await collect(stream.read());
      checkRead(read, model);
      if (isEnd) checkExpired(read, model, this.#machine.now);
    }
  }

  /** Live records stay in the model, where their loss is then noticed. */
  #retained(name: string, firstOffset: number): void {
    this.#machine.lastWorkAt = this.#machine.now;
    const model = this.#current.get(name);
    const live = model?.records.find(({ mayBeGone }) => mayBeGone !== true);
    model?.trim(Math.min(firstOffset, live?.offset ?? Infinity), this.#machine.now);
  }

  async #stream(name: Name): Promise<{ stream: Stream; model: ModelStream }> {
    let model = this.#current.get(name);
    const options = model === undefined ? { ...KINDS[name], ...this.#history.streams[name] } : {};
    if (model === undefined) {
      model = new ModelStream();
      model.configure(options, this.#machine.now);
      this.#current.set(name, model);
      this.streams.push(model);
    }
    const stream = await this.store.stream(name, { ifNew: options });
    this.#opened.set(name, stream);
    return { stream, model };
  }

  async #delete(name: Name): Promise<void> {
    await this.store.deleteStream(name);
    this.#current.get(name)?.trim(Infinity, this.#machine.now);
    this.#current.delete(name);
    this.#opened.delete(name);
  }

  async #append(stream: Stream, model: ModelStream, batches: readonly Batch[], publishes: boolean): Promise<void> {
    const records = batches.flatMap(({ count, bytes, key, skew }) =>
      Array.from({ length: count }, (_, index) => {
        const publishingId = (this.#serial += 1);
        const marker = bytes === 0 ? undefined : `<<v${publishingId}>>`;
        return {
          publishingId,
          marker,
          key: key < 0 ? undefined : `<<s${this.streams.indexOf(model)}k${key + index}>>`,
          value: marker === undefined ? null : valueOf(marker, bytes, this.#random),
          timestamp: this.#machine.time.now() + skew,
        };
      }),
    );
    const inputs = records.map(({ marker, publishingId, key, ...input }) => ({ ...input, key: key ?? null }));
    const ids = records.map(({ publishingId }) => publishingId);
    if (!publishes) await stream.appendMany(inputs);
    else await stream.publisher('p').appendMany(inputs.map((input, at) => ({ ...input, publishingId: ids[at]! })));
    for (const { marker, key, value, timestamp } of records) {
      const userBytes = (key?.length ?? 0) + (value?.length ?? 0);
      const offset = model.nextOffset++;
      model.records.push({ marker, key, offset, timestamp, userBytes, appendedAt: this.#machine.now });
    }
  }
}
