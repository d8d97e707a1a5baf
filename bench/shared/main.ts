/** `npm run bench:shared`: appends and reads of a shared store, beside a plain INSERT into the same PostgreSQL. */
import { chmodSync, writeFileSync } from 'node:fs';
import { machineFacts, machineText, requireDisk } from '../../src/products/command/machine.ts';
import { findPostgres, PostgresServer } from '../../test/support/postgres-server.ts';
import { DURABLE_SETTINGS } from '../objects/postgres.ts';
import { makeDirectory } from '../options.ts';
import { millraceVersion } from '../provenance.ts';
import { makeScratch } from '../scratch.ts';
import { measure } from './measure.ts';
import { HELP, parseSharedOptions, type SharedOptions } from './options.ts';
import { sharedText } from './output.ts';

async function run({ dir, json, help, ...plan }: SharedOptions): Promise<void> {
  const programs = findPostgres();
  if ('missing' in programs) throw new Error(programs.missing);
  requireDisk(makeDirectory(dir));
  const machine = machineFacts(dir);
  // The server keeps its data in the temporary directory, and may run as another user.
  process.env['TMPDIR'] = makeScratch(dir, 'millrace-shared-');
  chmodSync(process.env['TMPDIR'], 0o711);
  const server = await PostgresServer.start(programs.bin, DURABLE_SETTINGS);
  try {
    const [row] = await server.query<{ server_version: string }>('SHOW server_version');
    const other = plan.against === undefined ? '' : `, other build ${millraceVersion(plan.against)}`;
    const versions = `${millraceVersion()}${other}, PostgreSQL ${row?.server_version ?? ''}`;
    const results = await measure(server, plan, (text) => process.stderr.write(`${text}\n`));
    process.stdout.write(`${machineText(machine)}\n${versions}\n\n${sharedText(results)}`);
    if (json !== undefined)
      writeFileSync(json, `${JSON.stringify({ machine, versions, plan, ...results }, null, 2)}\n`);
  } finally {
    await server.stop();
  }
}

try {
  const options = parseSharedOptions(process.argv.slice(2));
  if (options.help) process.stdout.write(HELP);
  else await run(options);
} catch (error) {
  process.stderr.write(`npm run bench:shared: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}
