/** Refuses TLS options with which no handshake could succeed. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext, type TlsOptions } from 'node:tls';
import { messageOf } from '../../../base/any-error.ts';
import { invalid } from '../../../errors/argument-checks.ts';

export function checkTls(tls: TlsOptions | null): void {
  const { key, cert, passphrase, pfx, SNICallback } = tls ?? {};
  if (pfx !== undefined || SNICallback !== undefined) return;
  if (key === undefined || cert === undefined) throw invalid('option tls must have a key and a cert, or a pfx');
  if (Array.isArray(key) || Array.isArray(cert)) return;
  const certificate = parsed('the TLS certificate must be PEM text', () => {
    createSecureContext({ cert });
    return new X509Certificate(cert);
  });
  const privateKey = parsed('the TLS key must be PEM text, and decrypted unless tls.passphrase is set', () =>
    createPrivateKey({ key, passphrase }),
  );
  // OpenSSL compares them only if they are of the same algorithm.
  if (!certificate.checkPrivateKey(privateKey)) throw invalid('the TLS key does not belong to the certificate');
}

function parsed<T>(rule: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw invalid(`${rule} (${messageOf(error)})`);
  }
}
