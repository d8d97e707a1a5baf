/** Binds the HTTP server and the Kafka listener. By default, other machines reach neither without a token. */
import { lookup } from 'node:dns/promises';
import type { AddressInfo, Server } from 'node:net';
import { messageOf } from '../../base/any-error.ts';
import { checkNetworkAllowed, deniedOr } from '../../errors/access-denied.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { isLoopback } from './access.ts';

export async function resolveHost(host: string): Promise<{ address: string; loopback: boolean }> {
  const { address, family } = await lookup(host).catch((error: unknown) => {
    throw cannotListen(host, error);
  });
  return { address, loopback: isLoopback(address, family === 6 ? 6 : 4) };
}

export async function listeningAddress(settings: {
  readonly host: string;
  readonly token: string | undefined;
}): Promise<{ address: string; loopback: boolean }> {
  const resolved = await resolveHost(settings.host);
  if (resolved.loopback || settings.token !== undefined) return resolved;
  throw invalid(`${settings.host} is reachable from other machines: set a token to authenticate requests`);
}

/** Resolves with `address:port`. */
export function listen(server: Server, port: number, address: string): Promise<string> {
  return new Promise((resolve, reject) => {
    checkNetworkAllowed();
    const failed = (error: Error): void => reject(cannotListen(`${address}:${port}`, error));
    server.once('error', failed);
    server.listen({ port, host: address }, () => {
      server.off('error', failed);
      resolve(`${address.includes(':') ? `[${address}]` : address}:${(server.address() as AddressInfo).port}`);
    });
  });
}

function cannotListen(where: string, error: unknown): MillraceError {
  const reason = deniedOr(error, `${messageOf(error)}: choose another port or host`);
  return new MillraceError('ERR_MILLRACE_UNAVAILABLE', `cannot listen on ${where}: ${reason}`, { cause: error });
}
