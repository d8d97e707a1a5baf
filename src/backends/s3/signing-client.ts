/**
 * The SDK's client together with credentials to sign with. A client keeps credentials until their stated end, and
 * waits for ever on a provider that does not answer. Only a new client forgets both, so it is replaced then.
 */
import type { S3Client } from '@aws-sdk/client-s3';
import { unlessAborted } from '../../errors/aborted.ts';

export interface Signer {
  readonly client: S3Client;
  /** The parts of its credentials. */
  readonly secrets: readonly string[];
  /** When they end, if the provider has said so. */
  readonly expiresAt: number | undefined;
}

export class SigningClient {
  readonly #open: () => S3Client;
  #client: S3Client;
  /** Takes over once it has credentials. Until then the old ones serve: they may not have been the trouble. */
  #successor: S3Client | undefined;

  /** All clients of `open` share their connections. */
  constructor(open: () => S3Client) {
    this.#open = open;
    this.#client = open();
  }

  /** Rejects with the provider's error, or once the signal fires. */
  async signer(signal: AbortSignal): Promise<Signer> {
    const client = this.#client;
    try {
      return await signerOf(client, signal);
    } catch (error) {
      if (signal.aborted && this.#client === client) this.#client = this.#follow(client);
      throw error;
    }
  }

  /** Asks the provider again, once for all requests that were refused together. */
  async renew(refused: Signer, signal: AbortSignal): Promise<Signer> {
    if (refused.client !== this.#client) return this.signer(signal);
    const successor = (this.#successor ??= this.#follow(refused.client));
    try {
      const signer = await signerOf(successor, signal);
      if (this.#client === refused.client) this.#client = successor;
      return signer;
    } finally {
      if (this.#successor === successor) this.#successor = undefined;
    }
  }

  destroy(): void {
    this.#client.destroy();
  }

  #follow({ config }: S3Client): S3Client {
    const client = this.#open();
    client.config.systemClockOffset = config.systemClockOffset;
    return client;
  }
}

async function signerOf(client: S3Client, signal: AbortSignal): Promise<Signer> {
  const credentials = await unlessAborted(signal, () => client.config.credentials());
  const { secretAccessKey, sessionToken = '', accessKeyId, expiration } = credentials;
  const secrets = [secretAccessKey, sessionToken, accessKeyId].filter((secret) => secret !== '');
  return { client, secrets, expiresAt: expiration?.getTime() };
}
