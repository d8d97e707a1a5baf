/** The appending requests of one connection. A trim in the same pipeline could otherwise reach the store first. */
import { Signal } from '../../base/signal.ts';
import { PendingAppends } from '../../internal.ts';

interface Batch {
  readonly written: Promise<void>;
  readonly parsed: Signal;
  /** The streams that it appends to. Until its body is parsed, they could be any. */
  streams?: ReadonlySet<string>;
}

export class PipelinedAppends {
  readonly #pending = new PendingAppends();
  /** By request. */
  readonly #batches = new Map<object, Batch>();

  addAppend(stream: string, written: Promise<void>): void {
    this.#pending.watch(stream, written);
  }

  addBatch(request: object, written: Promise<void>): void {
    this.#batches.set(request, { written, parsed: new Signal() });
    const end = (): void => void this.#batches.delete(request);
    written.then(end, end);
  }

  parsed(request: object, streams: ReadonlySet<string>): void {
    const batch = this.#batches.get(request);
    if (batch === undefined) return;
    batch.streams = streams;
    batch.parsed.notify();
  }

  /** As `PendingAppends.settled`. */
  settled(stream: string): Promise<unknown> | undefined {
    for (const batch of this.#batches.values()) this.#pending.watch(stream, appendOf(batch, stream));
    return this.#pending.settled(stream);
  }
}

async function appendOf(batch: Batch, stream: string): Promise<void> {
  if (batch.streams === undefined) await Promise.race([batch.parsed.wait(), batch.written]);
  if (batch.streams?.has(stream) === true) await batch.written;
}
