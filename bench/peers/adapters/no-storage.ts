/** The ceiling of the HTTP workloads: a server that stores nothing. */
import type { Peer } from '../peer.ts';

export const noStorage: Peer = {
  name: 'no storage',
  packages: [],
  guarantee: 'nowhere: the HTTP server answers once per turn of the event loop',
  durable: false,
  groups: 1,
  reads: false,
  open: () => Promise.reject(new Error('the server without storage has no log')),
};
