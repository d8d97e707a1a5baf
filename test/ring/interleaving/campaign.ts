/** `npm run test:interleavings`: every order in which producer and WAL worker can meet at their shared words. */
import { campaignOptions } from '../../support/campaign-options.ts';
import { EveryOrder } from './explorer.ts';
import { explore } from './model.ts';
import { SCENARIOS } from './scenarios.ts';

const SECONDS_DEFAULT = 600;
const USAGE = `usage: npm run test:interleavings -- [options]

Explores every interleaving of the producer's and WAL worker's accesses to shared memory, for each scenario.

  --seconds <number>  time limit per scenario; default ${SECONDS_DEFAULT}
  --only <text>       only scenarios whose name contains this text`;

const { seconds, only } = campaignOptions(USAGE, SECONDS_DEFAULT);

class BoundedOrders extends EveryOrder {
  readonly #end = performance.now() + 1_000 * seconds;
  complete = true;

  override next(): boolean {
    const more = super.next();
    if (more && performance.now() > this.#end) this.complete = false;
    return more && this.complete;
  }
}

for (const [name, scenario] of Object.entries(SCENARIOS).filter(([each]) => each.includes(only))) {
  const orders = new BoundedOrders();
  const started = performance.now();
  await explore(scenario, orders);
  const took = ((performance.now() - started) / 1_000).toFixed(1);
  console.log(`${name}: ${orders.complete ? 'all' : 'the first'} ${orders.runs} interleavings in ${took} s`);
}
