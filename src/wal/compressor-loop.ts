/** The loop of the compressor thread, which compresses the blocks of the lanes that are handed over, or else sleeps. */
import type { Clock } from '../base/clock.ts';
import { Doorbell } from '../ring/doorbell.ts';
import { type CompressedLane, Compressor } from './compressor.ts';
import type { CompressorWorkerData } from './messages.ts';

/** In the mode `auto`, the thread ends after this many idle milliseconds. */
const IDLE_TIMEOUT = 30_000;

/** Runs the loop. `receive` returns the next lane that the store has sent to this thread, if one is waiting. */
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
