/** The listening socket, with or without TLS. */
import { createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { messageOf } from '../../base/any-error.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { listen, listeningAddress } from '../../server/listen.ts';
import type { KafkaSettings } from '../options.ts';
import { LOGIN_TIMEOUT, refusal } from './connection.ts';

const SOCKET_OPTIONS = { allowHalfOpen: true, noDelay: true, keepAlive: true } as const;

export class Acceptor {
  readonly #server: Server;
  readonly #settings: KafkaSettings;
  /** Includes those in a TLS handshake. */
  readonly #sockets = new Set<Socket>();

  constructor(settings: KafkaSettings, accept: (socket: Socket) => void) {
    this.#settings = settings;
    this.#server = settings.tls === undefined ? createServer(SOCKET_OPTIONS, accept) : tlsServer(settings, accept);
    this.#server.maxConnections = settings.maxConnections;
    this.#server.on('drop', (peer) => {
      const reason = `${settings.maxConnections} are open: see maxConnections`;
      settings.onError(refusal('ERR_MILLRACE_TOO_MANY_REQUESTS', peer?.remoteAddress, reason));
    });
    this.#server.on('connection', (socket) => {
      this.#sockets.add(socket);
      socket.once('close', () => this.#sockets.delete(socket));
    });
  }

  /** Resolves with `address:port`. */
  async listen(): Promise<string> {
    const { address } = await listeningAddress(this.#settings);
    const bound = await listen(this.#server, this.#settings.port, address);
    this.#server.on('error', this.#settings.onError);
    return bound;
  }

  /** Frees the port at once, and closes the sockets that are left when `drained` resolves. */
  async close(drained: Promise<void>): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    await drained;
    for (const socket of this.#sockets) socket.destroy();
    await closed;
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
