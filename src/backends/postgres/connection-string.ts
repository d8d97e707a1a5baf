/** Checks the form of a connection string. It does not load `pg`, so the CLI can do that first. */
import { invalid, shown } from '../../errors/argument-checks.ts';
import { nearestName } from '../../errors/spelling.ts';

/** All parameters for TLS that take effect. */
const TLS_PARAMETERS: readonly string[] =
  'ssl sslmode sslcert sslkey sslrootcert sslnegotiation uselibpqcompat channel_binding'.split(' ');
const CHANNEL_BINDINGS: ReadonlySet<string> = new Set(['disable', 'prefer', 'require']);
const PROTOCOLS: ReadonlySet<string> = new Set(['postgres:', 'postgresql:', 'socket:']);
/** A socket URL may have credentials and no host, which `URL` does not accept. */
const NO_HOST = /^([^/]*\/\/[^/?#]*@)\//;

/**
 * For its parameters and password only: the driver decides where it leads. The parser's own error carries the whole
 * string, password and all: it goes no further. A `/`, `?` or `#` in a password ends the host, so that user and
 * password would be taken for host and database, and be named as the place: then an `@` is left behind the host.
 * `option` is what the caller knows it by.
 */
export function parseConnectionString(connectionString: string, option: string = 'option connectionString'): URL {
  const form =
    `${option} must have the form postgresql://user:password@host:port/database ` +
    'or postgresql://user:password@/database?host=/socket/directory';
  if (typeof connectionString !== 'string') throw invalid(form);
  const text = connectionString.replace(NO_HOST, '$1localhost/');
  if (!URL.canParse(text)) throw invalid(`${form}; special characters must be percent-encoded`);
  const url = new URL(text);
  if (!PROTOCOLS.has(url.protocol)) throw invalid(form);
  if (`${url.pathname}${url.search}${url.hash}`.includes('@')) {
    throw invalid(`${form}; special characters, such as "@" after the host, must be percent-encoded`);
  }
  return url;
}

/**
 * The driver drops what it does not know, so a misspelling would connect in clear text, or to another store. Other
 * parameters may be for other programs that share the URL.
 */
export function checkParameters(parameters: URLSearchParams): void {
  for (const [name, value] of parameters) {
    if (name !== 'schema' && nearestName(name, ['schema']) !== undefined)
      throw invalid(`the connection string has the unknown parameter ${shown(name)}: write schema`);
    if (name === 'channel_binding' && !CHANNEL_BINDINGS.has(value))
      throw invalid('parameter channel_binding of the connection string must be disable, prefer or require');
    if (!/ssl|tls|channel.?binding/i.test(name) || TLS_PARAMETERS.includes(name)) continue;
    const nearest = nearestName(name, TLS_PARAMETERS);
    const advice = nearest === undefined ? `use only ${TLS_PARAMETERS.join(', ')}` : `write ${nearest}`;
    throw invalid(`the connection string has the unknown parameter ${shown(name)}: ${advice}`);
  }
}
