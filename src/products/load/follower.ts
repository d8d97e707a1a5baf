/** A consumer that follows a stream: how long after a record was due it is read. */
import { isMillraceError } from '../../errors/millrace-error.ts';
import { TimeHistogram } from './histogram.ts';
import type { Plan } from './plan.ts';
import { Schedule } from './profile.ts';
import { preciseNow } from './stamp.ts';
import type { TargetStream } from './targets.ts';

export class Follower {
  readonly stream: TargetStream;
  nextOffset: number;
  /** A server answers a follower before there are records. */
  isAnswered: boolean = false;
  hasEnded: boolean = false;
  /** When the measurement begins, by `preciseNow`. */
  start: number = 0;
  readonly #controller = new AbortController();
  readonly #reading: Promise<void>;
  #latency = new TimeHistogram();

  constructor(stream: TargetStream, plan: Plan) {
    this.stream = stream;
    this.nextOffset = stream.startOffset;
    this.#reading = this.#read(plan);
    // Judged when it is stopped; until then nobody listens.
    this.#reading.catch(() => undefined);
  }

  /** Times from when records were due to when they were read, of those read since this was last called. */
  takeLatency(): TimeHistogram {
    const latency = this.#latency;
    this.#latency = new TimeHistogram();
    return latency;
  }

  /** Ends the reading; rejects with what ended it before. */
  async stop(): Promise<void> {
    this.#controller.abort();
    await this.#reading;
  }

  async #read({ senders, records, measured: { segments, firstId } }: Plan): Promise<void> {
    const schedule = new Schedule(segments);
    try {
      for await (const { ids, nextOffset } of this.stream.read(true, this.#controller.signal)) {
        const elapsed = preciseNow() - this.start;
        for (const id of ids) {
          if (!(id >= firstId && id < records)) continue;
          this.#latency.record(elapsed - 1_000 * schedule.dueOf(Math.floor((id - firstId) / senders)));
        }
        this.nextOffset = nextOffset;
        this.isAnswered = true;
      }
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_ABORTED')) throw error;
    } finally {
      this.hasEnded = true;
    }
  }
}
