/** Lets hours pass in seconds on this thread, so that an engine's own timers decide when it works. */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';

/** Time starts in the past, so that the real times of files never look old. */
const PAST = 400 * 86_400_000;
const IDLE_INTERVAL = 15;
const IDLE_SHARE = 0.1;

interface Pending {
  due: number;
  readonly fire: () => void;
}

/** Replaces both clocks and the global timers for good. Create it before the engine is imported. */
export class FastClock {
  readonly #pending = new Map<unknown, Pending>();
  #ahead = 0;
  #reached: number | undefined;

  constructor() {
    const [wallNow, steadyNow, clear] = [Date.now, performance.now.bind(performance), clearTimeout];
    Date.now = () => wallNow() - PAST + this.#ahead;
    performance.now = () => steadyNow() + this.#ahead;
    const cancel = (timer: NodeJS.Timeout): void => {
      this.#pending.delete(timer);
      clear(timer);
    };
    Object.assign(globalThis, {
      setTimeout: this.#tracked(setTimeout, false),
      setInterval: this.#tracked(setInterval, true),
      clearTimeout: cancel,
      clearInterval: cancel,
    });
  }

  /** Skips to `milliseconds` after the time that the last call reached. Each timer that is due fires once. */
  async advance(milliseconds: number): Promise<void> {
    this.#reached = (this.#reached ?? performance.now()) + milliseconds;
    this.#ahead += Math.max(0, Math.round(this.#reached - performance.now()));
    const now = performance.now();
    for (const { due, fire } of this.#pending.values()) if (due <= now) fire();
    await nextTurn();
  }

  /** Each timer is a real one too, because the engine may wait for it while nobody advances the clock. */
  #tracked(start: (action: () => void, delay: number) => NodeJS.Timeout, repeats: boolean): unknown {
    return (action: (...args: unknown[]) => void, delay = 1, ...args: unknown[]): NodeJS.Timeout => {
      const fire = (): void => {
        pending.due += delay;
        if (repeats) timer.refresh();
        else clearTimeout(timer);
        action(...args);
      };
      const pending = { due: performance.now() + delay, fire };
      const timer = start(fire, delay);
      this.#pending.set(timer, pending);
      return timer;
    };
  }
}

/** Waits for background work that would have ended in the skipped time: until the process uses no CPU and no file. */
export async function untilIdle(): Promise<void> {
  for (;;) {
    const before = process.cpuUsage();
    await sleep(IDLE_INTERVAL);
    const { user, system } = process.cpuUsage(before);
    const usesFiles = process.getActiveResourcesInfo().some((name) => name.startsWith('FSReq'));
    if (!usesFiles && (user + system) / 1_000 < IDLE_INTERVAL * IDLE_SHARE) return;
  }
}
