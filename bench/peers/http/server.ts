/** A `node:http` server that answers each request when a handler has served it. */
import { once } from 'node:events';
import { createServer, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { Handler } from '../services/handlers.ts';

export class HandlerServer {
  readonly #server: Server = createServer((_, response) => void this.#answer(response));
  #idle: Handler[] = [];
  #failure: Error | undefined;

  /** Resolves with the port. */
  async listen(): Promise<number> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return (this.#server.address() as AddressInfo).port;
  }

  /** Serves a client that has at most one connection for each handler, including the requests that it abandons. */
  async serve<Result>(handlers: readonly Handler[], client: () => Promise<Result>): Promise<Result> {
    this.#idle = [...handlers];
    const connections = promisify(this.#server.getConnections.bind(this.#server));
    return client().finally(async () => {
      while ((await connections()) > 0 || this.#idle.length < handlers.length) await sleep(1);
      if (this.#failure !== undefined) throw this.#failure;
    });
  }

  close(): void {
    this.#server.close();
  }

  async #answer(response: ServerResponse): Promise<void> {
    const handler = this.#idle.shift()!;
    try {
      await handler();
    } catch (error) {
      this.#failure ??= error as Error;
      response.statusCode = 500;
    }
    this.#idle.push(handler);
    response.end();
  }
}
