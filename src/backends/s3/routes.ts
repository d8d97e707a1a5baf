/** The connections of one thread to a bucket: direct, through a forward proxy, or in a tunnel through it for TLS. */
import http, { type ClientRequest, type OutgoingHttpHeaders } from 'node:http';
import https, { type RequestOptions } from 'node:https';
import { isIP, isIPv6, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect, type ConnectionOptions } from 'node:tls';
import { setImmediate } from '../../base/event-loop.ts';
import { isExempt, proxyHeaders, type ProxyRules } from './proxy-rules.ts';

/** Any other answer of a proxy says that it cannot reach the server now. */
const PROXY_REFUSALS: ReadonlySet<unknown> = new Set([403, 405, 407]);

interface Server {
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number | string | undefined;
}

interface Message {
  readonly method: string;
  readonly path: string;
  readonly headers: OutgoingHttpHeaders;
  readonly timeout: number | undefined;
}

export class Routes {
  readonly #plain: http.Agent;
  readonly #secure: https.Agent;
  readonly #rules: ProxyRules;
  readonly #forwarder: URL | undefined;
  readonly #tunnels: TunnelAgent | undefined;

  /** `timeout` is how long a proxy may take to open a tunnel, in milliseconds. */
  constructor(rules: ProxyRules, pooling: http.AgentOptions, timeout: number) {
    this.#plain = new http.Agent(pooling);
    this.#secure = new https.Agent(pooling);
    this.#rules = rules;
    this.#forwarder = rules.http === undefined ? undefined : new URL(rules.http);
    this.#tunnels = rules.https === undefined ? undefined : new TunnelAgent(new URL(rules.https), pooling, timeout);
  }

  /** `undefined` for a server that is reached directly. */
  proxyOf(server: Server): string | undefined {
    const { host, port } = addressOf(server);
    const url = server.protocol === 'https:' ? this.#rules.https : this.#rules.http;
    return url === undefined || isExempt(this.#rules, host, port) ? undefined : url;
  }

  request(server: Server, message: Message): ClientRequest {
    const { host, port } = addressOf(server);
    const isDirect = this.proxyOf(server) === undefined;
    if (server.protocol === 'https:') {
      return https.request({ ...message, host, port, agent: isDirect ? this.#secure : this.#tunnels });
    }
    const proxy = this.#forwarder;
    if (proxy === undefined || isDirect) {
      return http.request({ ...message, host, port, agent: this.#plain });
    }
    // A proxy rebuilds the header `Host` from this URL, and the signature covers that header.
    const path = `http://${String(message.headers.host)}${message.path}`;
    return askProxy(proxy, { ...message, path }, proxy.protocol === 'https:' ? this.#secure : this.#plain);
  }

  destroy(): void {
    for (const agent of [this.#plain, this.#secure, this.#tunnels]) agent?.destroy();
  }
}

/** Unlike the package `https-proxy-agent`, it gives up on a proxy that never answers. */
class TunnelAgent extends https.Agent {
  readonly #proxy: URL;
  readonly #timeout: number;
  /** Holds the connections that are not tunnels yet. */
  readonly #opening: http.Agent;

  constructor(proxy: URL, pooling: http.AgentOptions, timeout: number) {
    super(pooling);
    this.#proxy = proxy;
    this.#timeout = timeout;
    this.#opening = new (proxy.protocol === 'https:' ? https : http).Agent({ keepAlive: true });
  }

  override createConnection(options: RequestOptions, done: (error: Error | null, socket: Duplex) => void): undefined {
    const fail = done as (error: Error) => void;
    const host = String(options.host);
    const path = `${isIPv6(host) ? `[${host}]` : host}:${String(options.port)}`;
    const message = { method: 'CONNECT', path, headers: { host: path }, timeout: this.#timeout };
    const request = askProxy(this.#proxy, message, this.#opening);
    request.on('error', fail);
    request.once('timeout', () => request.destroy(tunnelError('ProxyTimeout')));
    request.once('connect', ({ statusCode = 0 }, socket) => {
      if (statusCode >= 200 && statusCode < 300) {
        done(null, secured(socket.setTimeout(0), options as ConnectionOptions));
        return;
      }
      socket.destroy();
      const isRefusal = PROXY_REFUSALS.has(statusCode);
      fail(isRefusal ? tunnelError('ProxyRefused', statusCode) : tunnelError(`ProxyError${statusCode}`));
    });
    request.end();
  }

  override destroy(): void {
    this.#opening.destroy();
    super.destroy();
  }
}

/**
 * Node hangs up if data is waiting when a request gets its socket, even the answer to a handshake. So the tunnel counts
 * as connecting until then, and the handshake begins afterwards, as on a direct connection.
 */
function secured(tunnel: Socket, options: ConnectionOptions): Socket {
  const socket = Object.assign(tunnel, { connecting: true });
  setImmediate(() => Object.assign(tunnel, { connecting: false }).destroyed || tunnel.emit('connect'));
  return connect({ ...options, socket });
}

function askProxy(proxy: URL, message: Message, agent: http.Agent): ClientRequest {
  const { host, port } = addressOf(proxy);
  const options = { ...message, host, port, agent, headers: { ...message.headers, ...proxyHeaders(proxy) } };
  if (proxy.protocol === 'http:') return http.request(options);
  // Node would check the proxy's certificate against the header `Host`, which names the bucket's server.
  return https.request({ ...options, servername: isIP(host) === 0 ? host : '' });
}

function addressOf({ protocol, hostname, port = '' }: Server): { host: string; port: number } {
  const usual = protocol === 'https:' ? 443 : 80;
  return { host: hostname.replace(/^\[(.*)\]$/, '$1'), port: port === '' ? usual : Number(port) };
}

/** In the shape of the SDK's errors. */
function tunnelError(name: string, httpStatusCode?: number): Error {
  return Object.assign(new Error('the proxy did not open a tunnel'), { name, $metadata: { httpStatusCode } });
}
