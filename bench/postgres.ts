/** A PostgreSQL server that is started for one benchmark, and removed afterwards. */
import { chmodSync } from 'node:fs';
import { findPostgres, PostgresServer } from '../test/support/postgres-server.ts';
import { say } from './output.ts';

/** As a server comes: a commit is on the disk before it is answered. */
export const DURABLE_SETTINGS = { fsync: 'on', full_page_writes: 'on', shared_buffers: '128MB' } as const;

/** Says so and returns `undefined` if PostgreSQL is not installed. */
export async function withPostgres<Result>(
  settings: Readonly<Record<string, string>>,
  use: (server: PostgresServer) => Promise<Result>,
): Promise<Result | undefined> {
  const programs = findPostgres();
  if ('missing' in programs) {
    say(`skipping what needs PostgreSQL: ${programs.missing}`);
    return undefined;
  }
  const server = await PostgresServer.start(programs.bin, settings);
  return use(server).finally(() => server.stop());
}

/** A server keeps its data in the temporary directory, and may run as another user. */
export function keepPostgresIn(dir: string): void {
  process.env['TMPDIR'] = dir;
  chmodSync(dir, 0o711);
}
