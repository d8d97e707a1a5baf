/** Two cluster workers listen on one lock name; prints how many of them got it. */
import cluster from 'node:cluster';
import { once } from 'node:events';
import { listen } from '../../../src/store/directory/lock-socket.ts';

if (cluster.isPrimary) {
  const workers = [cluster.fork(), cluster.fork()];
  const answers = await Promise.all(workers.map((worker) => once(worker, 'message')));
  process.stdout.write(String(answers.filter(([held]) => held === true).length));
  for (const worker of workers) worker.kill();
} else {
  process.send?.((await listen(process.argv[2]!)) !== undefined);
}
