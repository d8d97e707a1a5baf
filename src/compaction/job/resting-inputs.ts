/**
 * Keeps the inputs of failed jobs away from the planners for a while, so that one corrupt object does not block all
 * other work. This *rest* gets longer with each failure. If the error names one input, only that one rests. A call of
 * `compact` ignores rests.
 */
import type { Clock } from '../../base/clock.ts';
import type { JobPlan } from '../../coordinator/job.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { CompactionView } from '../view/view.ts';
import { backoff } from '../../base/backoff.ts';
import { lru } from '../../base/lru.ts';

const REST_FIRST = 1_000;
const REST_MAX = 3_600_000;
/** The most objects that are remembered. Beyond that the oldest are forgotten, and so are retried early. */
const REMEMBERED_MAX = 10_000;

interface Rest {
  readonly failures: number;
  /** When the rest ends, by the monotonic clock. */
  readonly until: number;
}

export class RestingInputs {
  readonly #clock: Clock;
  readonly #rests = lru<string, Rest>(REMEMBERED_MAX);
  readonly #conflicts = lru<string, true>(REMEMBERED_MAX);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the view with the resting objects marked as leased, so that no planner takes them. */
  without(view: CompactionView): CompactionView {
    const now = this.#clock.monotonic();
    return {
      ...view,
      objects: view.objects.map((object) => (this.isResting(object.key, now) ? { ...object, leased: true } : object)),
    };
  }

  isResting(key: string, now: number = this.#clock.monotonic()): boolean {
    return (this.#rests.peek(key)?.until ?? 0) > now;
  }

  /**
   * Whether the coordinator has refused a commit with one of these inputs. One cause is that the job joined two runs
   * between which another object has a run with only tracking. So the next attempt joins no runs.
   */
  hadConflict({ inputKeys }: JobPlan): boolean {
    return inputKeys.some((key) => this.#conflicts.has(key));
  }

  failed({ inputKeys }: JobPlan, error: unknown): void {
    if (isMillraceError(error, 'ERR_MILLRACE_CONFLICT')) {
      for (const key of inputKeys) this.#conflicts.set(key, true);
    }
    const culprit = culpritOf(error);
    const known = inputKeys.filter((key) => key === culprit);
    for (const key of known.length > 0 ? known : inputKeys) {
      const failures = this.#rests.get(key)?.failures ?? 0;
      const until = this.#clock.monotonic() + backoff(failures, REST_FIRST, REST_MAX);
      this.#rests.set(key, { failures: failures + 1, until });
    }
  }

  succeeded({ inputKeys }: JobPlan): void {
    for (const key of inputKeys) {
      this.#rests.delete(key);
      this.#conflicts.delete(key);
    }
  }
}

/** Returns the key of the object that an error names, if any. */
export function culpritOf(error: unknown): unknown {
  return isMillraceError(error) ? (error.details['objectKey'] ?? error.details['key']) : undefined;
}
