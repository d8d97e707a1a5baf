/** Measures one case in a process of its own. */
import { answer, jobOf } from '../processes.ts';
import { appends } from './appends.ts';
import { catchUp } from './catch-up.ts';
import { idle } from './idle.ts';
import { projection } from './projection.ts';
import { readCost } from './read-cost.ts';
import type { Job } from './scenario.ts';

const job = jobOf<Job>();
await answer(await { appends, 'catch-up': catchUp, idle, projection, 'read-cost': readCost }[job.name](job));
