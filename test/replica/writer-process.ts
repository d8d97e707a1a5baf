/** Opens a store from its replica, and plays the model until it is killed. It prints what it may be held to. */
import { writeSync } from 'node:fs';
import { open } from '../../src/index.ts';
import { s3, type S3Options } from '../../src/s3.ts';
import { play, stepsOf } from './model.ts';

const { dir, target } = JSON.parse(process.argv[2]!) as { dir: string; target: string | S3Options };
const say = (what: string, steps: number): number => writeSync(1, `${what} ${steps}\n`);

say('opening', 0);
const store = await open({
  dir,
  wal: { slots: 4, slotBytes: 256 * 1024 },
  compaction: { deleteGrace: 0 },
  replica: {
    target: typeof target === 'string' ? target : s3(target),
    interval: 30,
    retain: 300,
  },
});
store.on('replicaFailed', (error) => {
  throw error;
});
const from = await stepsOf(store);
say('opened', from);
await play(store, from, Infinity, async (steps) => {
  say('acknowledged', steps);
  if (steps % 150 === 0) void store.compact({ force: true });
  if (steps % 7 !== 0) return;
  const replicating = store.replicated().then(() => say('replicated', steps));
  if (steps % 70 === 0) await replicating;
});
