/** The listening sockets, with or without TLS. */
import { createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { messageOf } from '../../../base/any-error.ts';
import { invalid } from '../../../errors/argument-checks.ts';
import { listen, resolveHost } from '../../server/listen.ts';
import type { Binding, KafkaSettings } from '../options.ts';
import { LOGIN_TIMEOUT, refusal } from './connection.ts';

const SOCKET_OPTIONS = { allowHalfOpen: true, noDelay: true, keepAlive: true } as const;

type Accept = (socket: Socket, binding: Binding) => void;

/** The bindings with their hosts resolved. Refuses all if one would be open to other machines by accident. */
export async function allowedBindings({ bindings, token, noAuth }: KafkaSettings): Promise<Binding[]> {
  const allowed: Binding[] = [];
  for (const binding of bindings) {
    const { address, loopback } = await resolveHost(binding.host);
    if (!loopback && token === undefined && !noAuth) {
      throw invalid(
        `${binding.host} is reachable from other machines: set a token to authenticate requests, ` +
          'or noAuth (--kafka-no-auth) to let every Kafka client in',
      );
    }
    allowed.push({ ...binding, host: address });
  }
  return allowed;
}

export class Acceptor {
  readonly #servers: Server[] = [];
  readonly #settings: KafkaSettings;
  readonly #accept: Accept;
  /** Includes those in a TLS handshake. */
  readonly #sockets = new Set<Socket>();

  constructor(settings: KafkaSettings, accept: Accept) {
    this.#settings = settings;
    this.#accept = accept;
  }

  /** Resolves with each `address:port`. After a failure, `close` frees the ports that were bound. */
  async listen(): Promise<string[]> {
    const addresses: string[] = [];
    for (const binding of await allowedBindings(this.#settings)) {
      const server = this.#makeServer((socket) => this.#accept(socket, binding));
      addresses.push(await listen(server, binding.port, binding.host));
      this.#servers.push(server.on('error', this.#settings.onError));
    }
    return addresses;
  }

  /** Frees the ports at once, and closes the sockets that are left when `drained` resolves. */
  async close(drained: Promise<void>): Promise<void> {
    const closed = this.#servers.map((server) => new Promise((resolve) => server.close(resolve)));
    await drained;
    for (const socket of this.#sockets) socket.destroy();
    await Promise.all(closed);
  }

  #makeServer(accept: (socket: Socket) => void): Server {
    const settings = this.#settings;
    const server = settings.tls === undefined ? createServer(SOCKET_OPTIONS, accept) : tlsServer(settings, accept);
    server.maxConnections = settings.maxConnections;
    server.on('drop', (peer) => {
      const reason = `${settings.maxConnections} are open: see maxConnections`;
      settings.onError(refusal('ERR_MILLRACE_TOO_MANY_REQUESTS', peer?.remoteAddress, reason));
    });
    return server.on('connection', (socket) => {
      this.#sockets.add(socket);
      socket.once('close', () => this.#sockets.delete(socket));
    });
  }
}

function tlsServer({ tls, onError }: KafkaSettings, accept: (socket: Socket) => void): Server {
  try {
    const server = createTlsServer({ handshakeTimeout: LOGIN_TIMEOUT, ...tls, ...SOCKET_OPTIONS }, accept);
    return server.on('tlsClientError', ({ code, message }: NodeJS.ErrnoException, socket) => {
      const reason = `the TLS handshake failed (${code ?? message})`;
      if (code !== 'ECONNRESET') onError(refusal('ERR_MILLRACE_BAD_REQUEST', socket.remoteAddress, reason));
      socket.destroy();
    });
  } catch (error) {
    throw invalid(`option tls is not valid: ${messageOf(error)}`);
  }
}
