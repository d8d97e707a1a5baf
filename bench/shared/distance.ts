/** A proxy on the loopback interface that delays all bytes, as the network to a database does. */
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export interface Distance {
  readonly port: number;
  close(): void;
}

/** Bytes take `delay` milliseconds each way, and what a timer adds to that. */
export async function startDistance(target: number, delay: number): Promise<Distance> {
  const sockets = new Set<Socket>();
  const forward = (from: Socket, to: Socket): void => {
    sockets.add(from.setNoDelay(true));
    // Timers of one length fire in the order in which they were set.
    from.on('data', (bytes) => setTimeout(() => to.write(bytes), delay));
    from.on('error', () => undefined);
    from.on('close', () => {
      sockets.delete(from);
      setTimeout(() => to.end(), delay);
    });
  };
  const server = createServer((client) => {
    const database = connect(target, '127.0.0.1');
    forward(client, database);
    forward(database, client);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const close = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  return { port: (server.address() as AddressInfo).port, close };
}
