/** Connects all parts of a test to its server before the first record is due. */
import { setTimeout as sleep } from 'node:timers/promises';
import { throwIfAborted } from '../../errors/aborted.ts';
import type { Warn } from '../../text/input-forms.ts';
import { CONNECT_SILENCE_MAX } from './connection-pool.ts';
import type { ConsumerWatch } from './consumer-watch.ts';
import type { Follower } from './follower.ts';
import { connectionsOf } from './plan.ts';
import type { LoadSource } from './sender.ts';
import type { LoadSettings } from './settings.ts';
import { preciseNow } from './stamp.ts';
import type { Target } from './targets.ts';

/** For a server to notice that connections have closed, before it counts new ones against its limit. */
const CLOSE_DELAY = 500;
const POLL = 5;

interface Connecting {
  readonly settings: LoadSettings;
  readonly signal: AbortSignal;
  readonly warn: Warn;
  readonly watch?: ConsumerWatch | undefined;
}

/** Keeps all connections or none: at a server's limit, idle ones would lock out other threads and other clients. */
export async function connect(
  { connections }: Target,
  senders: readonly LoadSource[],
  { settings, signal, warn, watch }: Connecting,
): Promise<void> {
  if (connections === undefined) return;
  const each = connectionsOf(settings) ?? 0;
  const threads = senders.flatMap((sender) => sender.connections ?? []);
  // One more is for the statistics, and another for the surveys of consumers.
  const here = (threads.length === 0 ? each : 0) + settings.followers + (watch === undefined ? 1 : 2);
  let refusal = await connections.open(here, signal);
  for (const thread of threads) refusal ??= await thread.open(each, signal);
  if (refusal === undefined) return;
  await Promise.all([connections, ...threads].map((pool) => pool.close()));
  throwIfAborted(signal);
  const total = here + each * threads.length;
  warn(
    `latency includes connecting, because not all ${total} connections stayed open (${refusal}): ` +
      "lower --connections, or raise the server's limits",
  );
  await sleep(CLOSE_DELAY);
}

/** The wait is limited, because a proxy may hold an answer back until it has records. */
export async function awaitFollowers(followers: readonly Follower[], { settings, signal }: Connecting): Promise<void> {
  if (settings.target !== 'server') return;
  for (const follower of followers) {
    const limit = preciseNow() + CONNECT_SILENCE_MAX;
    while (!follower.isAnswered && !follower.hasEnded) {
      if (signal.aborted || preciseNow() > limit) return;
      await sleep(POLL);
    }
  }
}
