/** Group commit for new streams: those that arrive during a transaction share the next one. */
import type { Created, NewStream } from '../../coordinator/commands/create-streams.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import type { Database } from './database.ts';
import { makeStreams } from './stream-changes.ts';

/** Other processes create no stream while a transaction lasts. */
const STREAMS_MAX = 256;

interface Creation extends NewStream {
  readonly resolve: (created: Created) => void;
  readonly reject: (error: unknown) => void;
}

export class CreationBatches {
  readonly #database: Database;
  readonly #waiting: Creation[] = [];
  #draining: Promise<void> | undefined;
  #isClosed = false;

  constructor(database: Database) {
    this.#database = database;
  }

  create(name: string, config: StreamConfig): Promise<Created> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw new MillraceError('ERR_MILLRACE_CLOSED', 'the coordinator was closed');
      this.#waiting.push({ name, config, resolve, reject });
      this.#draining ??= Promise.resolve().then(() => this.#drain());
    });
  }

  /** Takes no more creations. Resolves when the earlier ones are answered; `undefined` if there is none. */
  close(): Promise<void> | undefined {
    this.#isClosed = true;
    return this.#draining;
  }

  async #drain(): Promise<void> {
    while (this.#waiting.length > 0) {
      const batch = this.#waiting.splice(0, STREAMS_MAX);
      await this.#step(batch).catch((outage: unknown) => {
        // Each further batch would take as long to learn of it.
        for (const { reject } of batch.concat(this.#waiting.splice(0))) reject(outage);
      });
    }
    this.#draining = undefined;
  }

  /** Rejects only in an outage. A batch that is refused is halved, until the stream that is the reason fails alone. */
  async #step(batch: readonly Creation[]): Promise<void> {
    try {
      const answers = await makeStreams(this.#database, batch);
      for (const [index, answer] of answers.entries()) batch[index]?.resolve(answer);
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE')) throw error;
      if (batch.length === 1) return batch[0]?.reject(error);
      await this.#step(batch.slice(0, batch.length >> 1));
      await this.#step(batch.slice(batch.length >> 1));
    }
  }
}
