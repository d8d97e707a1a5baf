/** Which forward proxy a request takes. The environment is read by Node's rules. */
import { isIPv4 } from 'node:net';
import { unescape } from 'node:querystring';
import { flat } from '../../base/write-text.ts';
import { invalid } from '../../errors/argument-checks.ts';

/** Plain data, so that worker threads get what the application's thread has read. */
export interface ProxyRules {
  /** The proxy's URL for requests without TLS. */
  readonly http?: string | undefined;
  readonly https?: string | undefined;
  /** In the format of `NO_PROXY`. */
  readonly except?: string | undefined;
}

const WEB_SCHEME = /^https?:\/\//;

export function isProxyUrl(value: unknown): boolean {
  return typeof value === 'string' && WEB_SCHEME.test(value) && !/[\r\n]/.test(value) && URL.canParse(value);
}

/**
 * `undefined` unless the process has opted in. `flag` is Node's `--use-env-proxy`, if it was given. Throws
 * `ERR_MILLRACE_INVALID_ARGUMENT` for a malformed URL.
 */
export function environmentProxies(env: NodeJS.ProcessEnv, flag?: boolean): ProxyRules | undefined {
  if (!(flag ?? env['NODE_USE_ENV_PROXY'] === '1')) return undefined;
  const variable = (name: string): string | undefined => [env[name.toLowerCase()], env[name]].find(Boolean);
  const url = (name: string): string | undefined => {
    const value = variable(name) ?? '';
    if (!WEB_SCHEME.test(value)) return undefined;
    if (!isProxyUrl(value)) throw invalid(`the environment variable ${name} must be the URL of a proxy`);
    return value;
  };
  return { http: url('HTTP_PROXY'), https: url('HTTPS_PROXY'), except: variable('NO_PROXY') };
}

/** An IPv6 `host` has no brackets. */
export function isExempt({ except = '' }: ProxyRules, host: string, port: number): boolean {
  const normal = (text: string): string => text.trim().toLowerCase().replace(/\.$/, '');
  return except.split(',').some((entry) => matches(normal(entry), normal(host), port));
}

function matches(entry: string, host: string, port: number): boolean {
  if (['*', host, `${host}:${port}`].includes(entry)) return true;
  if (entry.startsWith('.')) return `.${host}`.endsWith(entry);
  if (entry.startsWith('*.')) return host.endsWith(entry.slice(1));
  const [first = NaN, last = NaN] = entry.split('-').map((end) => addressNumber(end.trim()));
  return first <= addressNumber(host) && addressNumber(host) <= last;
}

function addressNumber(text: string): number {
  return isIPv4(text) ? Buffer.from(text.split('.').map(Number)).readUInt32BE() : NaN;
}

export function proxyHeaders({ username, password }: URL): Record<string, string> {
  if (username === '' && password === '') return {};
  return {
    'proxy-authorization': `Basic ${Buffer.from(flat(unescape(`${username}:${password}`))).toString('base64')}`,
  };
}
