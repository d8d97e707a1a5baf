/** Windows refuses a second server on a named pipe, and the lock rests on that. Wine 8 does not, so this adds it. */
import { connect, type ListenOptions, Server } from 'node:net';

export function makePipesExclusive(): void {
  if (process.env['WINEPREFIX'] === undefined) return;
  const listen = Reflect.get(Server.prototype, 'listen') as (...args: unknown[]) => Server;
  Server.prototype.listen = function (this: Server, ...args: unknown[]): Server {
    const path = typeof args[0] === 'string' ? args[0] : (args[0] as ListenOptions).path;
    if (path === undefined) return listen.apply(this, args);
    const client = connect(path);
    client.once('error', () => listen.apply(this, args));
    client.once('connect', () => {
      client.destroy();
      this.emit('error', Object.assign(new Error(`${path} is in use`), { code: 'EADDRINUSE', syscall: 'listen' }));
    });
    return this;
  };
}
