/** Which engine an open loop is compared with, and at what rate. */
import { spreadOf } from '../statistics.ts';
import { isOwn } from './budgets.ts';
import type { Peer } from './peer.ts';
import type { PeerRow } from './results.ts';

export interface Pace {
  readonly peer: string;
  /** Records a second. */
  readonly rate: number;
}

/** Half of the median rate of the fastest other durable engine in `rows`, those of a closed loop at full load. */
export function paceOf(rows: readonly PeerRow[], peers: readonly Pick<Peer, 'name' | 'durable'>[]): Pace | undefined {
  return rows
    .filter(({ peer }) => !isOwn(peer) && peers.some(({ name, durable }) => name === peer && durable))
    .flatMap(({ peer, samples: { rate = [] } }) =>
      rate.length === 0 ? [] : [{ peer, rate: spreadOf(rate).median / 2 }],
    )
    .sort((left, right) => right.rate - left.rate)[0];
}
