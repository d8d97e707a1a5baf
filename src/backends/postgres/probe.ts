/** Finds out whether the server is alive without a login, which would be a connection beyond `maxConnections`. */
import { connect } from 'node:net';
import type { Probe } from './connection-queue.ts';

/** The length and code of an SSLRequest. Every server answers it, with or without TLS. */
const SSL_REQUEST: Buffer = Buffer.from('0000000804d2162f', 'hex');

export function probeOf(host: string, port: number, timeout: number): Probe {
  const address = host.startsWith('/') ? { path: `${host}/.s.PGSQL.${port}` } : { host, port };
  return async (signal) => {
    const socket = connect({ ...address, timeout });
    const cut = (): void => void socket.destroy();
    signal.addEventListener('abort', cut);
    try {
      await new Promise((resolve, reject) => {
        socket.on('data', resolve).on('error', reject).on('timeout', cut);
        socket.on('close', () => reject(new Error('a new connection got no reply')));
        socket.write(SSL_REQUEST);
      });
    } finally {
      signal.removeEventListener('abort', cut);
      cut();
    }
  };
}
