/** The driver ignores parameters that it does not know, so a mistyped `schema` would choose another store unnoticed. */
import type { Command } from 'commander';
import { nearestName } from '../../errors/spelling.ts';
import { usageError } from '../command/usage.ts';

const KNOWN: ReadonlySet<string> = new Set([
  ...['schema', 'host', 'port', 'user', 'password', 'db', 'options', 'encoding', 'client_encoding', 'application_name'],
  ...['ssl', 'sslmode', 'sslcert', 'sslkey', 'sslrootcert', 'sslnegotiation', 'uselibpqcompat', 'channel_binding'],
  ...['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout', 'query_timeout'],
]);

export function checkParameters(command: Command): void {
  const { coordinator = '' } = command.opts<{ coordinator?: string }>();
  // Whatever comes before an `@` may be a password.
  const parameters = new URLSearchParams(/\?[^@#]*(?=(#[^@]*)?$)/.exec(coordinator)?.[0]);
  for (const [name, value] of parameters) {
    if (new Set(parameters.getAll(name)).size > 1 && KNOWN.has(name))
      throw usageError(`parameter ${name} of --coordinator must be given only once`);
    if (KNOWN.has(name)) continue;
    const what =
      value !== '' && /^[a-z_-]{1,30}$/i.test(name) ? `the unknown parameter ${name}` : 'an unknown parameter';
    const nearest = nearestName(name, KNOWN);
    throw usageError(`--coordinator has ${what}: ${nearest === undefined ? 'remove it' : `write ${nearest}`}`);
  }
}
