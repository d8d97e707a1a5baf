/** The driver ignores parameters that it does not know, so a mistyped `schema` would choose another store unnoticed. */
import type { Command } from 'commander';
import { warn } from './output.ts';

const KNOWN: ReadonlySet<string> = new Set([
  ...['schema', 'host', 'port', 'user', 'password', 'db', 'options', 'encoding', 'client_encoding', 'application_name'],
  ...['ssl', 'sslmode', 'sslcert', 'sslkey', 'sslrootcert', 'sslnegotiation', 'uselibpqcompat'],
  ...['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout', 'query_timeout'],
]);

export function warnOfParameters(command: Command): void {
  const { coordinator = '', json = false } = command.opts<{ coordinator?: string; json?: boolean }>();
  // Whatever comes before an `@` may be a password.
  const parameters = new URLSearchParams(/\?[^@#]*(?=(#[^@]*)?$)/.exec(coordinator)?.[0]);
  const choice = parameters.has('schema') ? '' : '; without the parameter schema, the default schema is used';
  for (const [name, value] of new Map(parameters)) {
    const what = value !== '' && /^[a-z_-]{1,30}$/i.test(name) ? `parameter ${name}` : 'an unknown parameter';
    if (!KNOWN.has(name)) warn(`${what} of --coordinator is ignored${choice}`, json);
  }
  if (new Set(parameters.getAll('schema')).size > 1)
    warn('parameter schema of --coordinator is repeated: only the first one counts', json);
}
