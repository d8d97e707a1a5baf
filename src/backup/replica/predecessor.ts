/** Waits until the writer that a newcomer is to replace has closed its store, or has sent nothing for a while. */
import { type BackupPlace, nameOf } from '../target/catalogue.ts';
import { backupKey } from '../target/format.ts';
import { writerOf } from '../target/terms.ts';
import { throwIfAborted } from '../../errors/aborted.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import type { StoreEnvironment } from '../../store/config/environment.ts';
import type { ReplicaSettings } from '../../store/config/replica-options.ts';
import { lookAgain, type Sight } from './sight.ts';
import type { Tenure } from './tenure.ts';

/** Leaves the opening a few seconds of the 30 within which a store is back after a crash. */
const SILENCE_MAX = 25_000;
const POLL_INTERVAL = 250;

export class Predecessor {
  readonly #environment: Pick<StoreEnvironment, 'clock' | 'timers'>;
  readonly #settings: ReplicaSettings;
  readonly #tenure: Tenure;
  /** Monotonic, like `#activeAt`. */
  readonly #deadline: number;
  #activeAt = 0;
  #sign: string | undefined;
  #hasWarned = false;

  constructor(environment: Pick<StoreEnvironment, 'clock' | 'timers'>, settings: ReplicaSettings, tenure: Tenure) {
    this.#environment = environment;
    this.#settings = settings;
    this.#tenure = tenure;
    this.#deadline = environment.clock.monotonic() + settings.wait;
  }

  /** Returns the last sight. All calls share the time of `replica.wait`. */
  async outwait(place: BackupPlace, first: Sight): Promise<Sight> {
    const { clock, timers } = this.#environment;
    for (let sight = first; ; sight = await lookAgain(place, this.#tenure, sight)) {
      const { last, isClosed } = sight.terms;
      if (last === undefined || isClosed) return sight;
      const silence = Math.min(2 * (writerOf(last.key).interval ?? this.#settings.interval), SILENCE_MAX);
      await this.#noteActivity(place, sight);
      const left = this.#activeAt + silence - clock.monotonic();
      if (left <= 0) return sight;
      this.#announce(place, silence);
      await timers.sleep(Math.min(left, POLL_INTERVAL));
      throwIfAborted(this.#settings.signal);
    }
  }

  /** Only the age of what was there at first depends on the clocks of others. */
  async #noteActivity(place: BackupPlace, { terms, latest }: Sight): Promise<void> {
    const { clock } = this.#environment;
    // A first upload shows only in the objects that it has finished.
    const uploadedAt = latest === undefined ? await newestAt(place, '') : 0;
    const sign = [terms.last?.key, latest?.number, uploadedAt].join();
    if (this.#sign === undefined) {
      const arrivedAt = latest === undefined ? uploadedAt : await newestAt(place, backupKey(latest.number));
      const at = Math.max(arrivedAt, latest?.createdAt ?? 0, terms.last?.modifiedAt ?? 0);
      this.#activeAt = clock.monotonic() - Math.max(0, clock.now() - at);
    } else if (sign !== this.#sign) this.#activeAt = clock.monotonic();
    this.#sign = sign;
  }

  /** Throws once the time is over. */
  #announce({ descriptor }: BackupPlace, silence: number): void {
    const [name, { wait }] = [nameOf(descriptor), this.#settings];
    if (this.#environment.clock.monotonic() >= this.#deadline) {
      throw new MillraceError(
        'ERR_MILLRACE_LOCKED',
        `another writer of ${name} has neither closed its store nor been silent for ${silence / 1_000} s, after a ` +
          `wait of ${wait / 1_000} s: stop it before you start this one, or raise replica.wait (--replica-wait)`,
        { details: { reason: 'replica', wait } },
      );
    }
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    warn(
      'MILLRACE_REPLICA_WAITING',
      `waiting up to ${wait / 1_000} s for the last writer of ${name} to close its store, or to send no point for ` +
        `${silence / 1_000} s`,
    );
  }
}

async function newestAt({ objects }: BackupPlace, prefix: string): Promise<number> {
  let newest = 0;
  for await (const { key, modifiedAt } of objects.list(prefix))
    if (!key.endsWith('.standby')) newest = Math.max(newest, modifiedAt);
  return newest;
}
