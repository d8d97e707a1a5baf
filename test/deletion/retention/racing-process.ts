/** Makes one of `CHANGES` in a PostgreSQL store. A `configure` reports its lock, and keeps it until stdin ends. */
import { readFileSync, writeSync } from 'node:fs';
import { checkPostgresOptions, type PostgresOptions } from '../../../src/backends/postgres/options.ts';
import { openPostgresCoordinator } from '../../../src/backends/postgres/postgres-coordinator.ts';
import { CHANGES } from './races.ts';

const { options, name, streamId } = JSON.parse(process.argv[2]!) as {
  options: PostgresOptions;
  name: string;
  streamId: number;
};
const coordinator = await openPostgresCoordinator(checkPostgresOptions(options));
await CHANGES[name]!(coordinator, streamId, () => {
  writeSync(1, 'locked');
  readFileSync(0);
});
await coordinator.close();
