/** The baseline: copies each group into aligned memory, overwrites a file that was written before, and syncs. */
import { Baseline } from '../../baseline.ts';
import { type Peer, unreadable } from '../peer.ts';

export const baseline: Peer = {
  name: 'floor',
  packages: [],
  guarantee: 'on disk; no format, no checksum, no index, no reader',
  durable: true,
  groups: 1,
  reads: false,
  open: async ({ dir, acknowledged }) => {
    const file = new Baseline(dir);
    return {
      append: (values) => {
        file.write(values);
        acknowledged(values.length);
      },
      ...unreadable('the baseline'),
      close: async () => {
        file.close();
      },
    };
  },
};
