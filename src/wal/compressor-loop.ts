/** The life of the compressor thread: compress what is handed over, else sleep, and end after a long idle time. */
import type { Clock } from '../base/clock.ts';
import { Doorbell } from '../ring/doorbell.ts';
import { type CompressedLane, Compressor } from './compressor.ts';
import type { CompressorWorkerData } from './messages.ts';

/** As for pool workers. */
const IDLE_TIMEOUT = 30_000;

/** `receive` gives the next lane that was added, if there is one. */
export function runCompressor(
  data: CompressorWorkerData,
  receive: () => CompressedLane | undefined,
  clock: Clock,
): void {
  const { state } = data;
  const compressor = new Compressor();
  const doorbell = new Doorbell(data.doorbell);
  const ownBell = new Doorbell(state.bell);
  const timeout = state.mode === 'auto' ? IDLE_TIMEOUT : Infinity;
  try {
    for (let lastWork = clock.monotonic(); clock.monotonic() - lastWork < timeout;) {
      const seen = doorbell.read();
      const ownSeen = ownBell.read();
      for (let lane = receive(); lane !== undefined; lane = receive()) compressor.add(lane);
      if (compressor.step()) {
        doorbell.ring();
        lastWork = clock.monotonic();
      } else if (compressor.isWanted) doorbell.sleep(seen, timeout);
      else ownBell.sleep(ownSeen, timeout);
    }
  } finally {
    compressor.leave();
    doorbell.ring();
  }
}
