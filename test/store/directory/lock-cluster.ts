/** Two cluster workers take one lock name, as the platform in the argument does; prints how many of them got it. */
import cluster from 'node:cluster';
import { once } from 'node:events';
import { platformOf } from '../../../src/base/platform.ts';
import { isMillraceError } from '../../../src/errors/millrace-error.ts';
import { listen } from '../../../src/store/directory/lock-socket.ts';
import { lockBySocket } from '../../../src/store/directory/lock.ts';

async function take(): Promise<boolean> {
  const platform = platformOf(process.argv[2] as NodeJS.Platform, {});
  if (!platform.hasNamedPipes) return (await listen('socket', platform)) !== undefined;
  try {
    return (await lockBySocket(process.cwd(), platform)).fence.holdsLock;
  } catch (error) {
    if (isMillraceError(error, 'ERR_MILLRACE_LOCKED')) return false;
    throw error;
  }
}

if (cluster.isPrimary) {
  const workers = [cluster.fork(), cluster.fork()];
  const answers = await Promise.all(workers.map((worker) => once(worker, 'message')));
  process.stdout.write(String(answers.filter(([held]) => held === true).length));
  for (const worker of workers) worker.kill();
} else {
  process.send?.(await take());
}
