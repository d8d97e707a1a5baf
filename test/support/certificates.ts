/** Certificates for servers on the loopback interface, made by `openssl`. */
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { run } from './child-processes.ts';

export interface Certificate {
  readonly certFile: string;
  readonly keyFile: string;
  readonly cert: string;
  readonly key: string;
}

/** Self-signed, so it is its own authority. */
export async function makeCertificate(
  directory: string,
  name: string,
  hosts: string = 'DNS:localhost,IP:127.0.0.1',
): Promise<Certificate> {
  const certFile = join(directory, `${name}.crt`);
  const keyFile = join(directory, `${name}.key`);
  const kind = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2'.split(' ');
  const names = ['-subj', `/CN=${name}`, '-addext', `subjectAltName=${hosts}`];
  await run('openssl', [...kind, ...names, '-keyout', keyFile, '-out', certFile]);
  return { certFile, keyFile, cert: readFileSync(certFile, 'utf8'), key: readFileSync(keyFile, 'utf8') };
}

/** For 127.0.0.1, signed by `authority`. With 0 `days` it has expired: newer versions of OpenSSL refuse fewer. */
export async function signCertificate(authority: Certificate, name: string, days: number): Promise<Certificate> {
  const directory = dirname(authority.certFile);
  const own = await makeCertificate(directory, `${name}-unsigned`);
  const certFile = join(directory, `${name}.crt`);
  const signer = ['-CA', authority.certFile, '-CAkey', authority.keyFile, '-set_serial', '1'];
  const extensions = join(directory, `${name}.ext`);
  writeFileSync(extensions, 'subjectAltName=IP:127.0.0.1');
  await run('openssl', [
    'x509',
    '-in',
    own.certFile,
    '-clrext',
    '-extfile',
    extensions,
    ...signer,
    '-days',
    String(days),
    '-out',
    certFile,
  ]);
  // It is valid through the second in which it was made.
  if (days === 0) await sleep(1_000);
  return { ...own, certFile, cert: readFileSync(certFile, 'utf8') };
}
