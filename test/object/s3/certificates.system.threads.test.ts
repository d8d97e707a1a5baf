/** The client is a process of its own: Node reads `NODE_EXTRA_CA_CERTS` when it starts. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { createServer as createPlainServer, type RequestListener } from 'node:http';
import { createServer } from 'node:https';
import { type AddressInfo, createServer as createRawServer, type Server } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { open } from '../../../src/index.ts';
import { s3 } from '../../../src/s3.ts';
import { atEnd } from '../../support/at-end.ts';
import { makeCertificate, signCertificate } from '../../support/certificates.ts';
import { hasProgram } from '../../support/child-processes.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const moduleAt = (path: string): string => JSON.stringify(new URL(path, import.meta.url).href);

const CLIENT = `
  import { s3 } from ${moduleAt('../../../src/s3.ts')};
  const outcomes = [];
  for (const endpoint of process.argv.slice(1)) {
    const credentials = { accessKeyId: 'dummy-id', secretAccessKey: 'dummy-secret' };
    const store = await s3({ bucket: 'bucket', endpoint, credentials, attempts: 2 }).open();
    const writer = await store.create('k');
    await writer.write(new Uint8Array(3_000_000));
    const outcome = await writer.commit().then(String, ({ code, message }) => code + ' ' + message);
    outcomes.push(store.tally().requests.PutObject + ' ' + outcome);
    await store.close();
  }
  console.log(JSON.stringify(outcomes));`;

const accept: RequestListener = (request, response) => {
  const digest = createHash('md5');
  request.on('data', (piece: Buffer) => digest.update(piece));
  request.on('end', () => response.setHeader('etag', digest.digest('hex')).end());
};

const skip = !hasProgram('openssl') && 'openssl is not installed';

test('a certificate that cannot be trusted is refused at once, with its cause and remedy', { skip }, async (t) => {
  const directory = temporaryDirectory();
  atEnd(t, () => directory.remove());
  const authority = await makeCertificate(directory.path, 'authority');
  const stranger = await makeCertificate(directory.path, 'stranger');
  const elsewhere = await makeCertificate(directory.path, 'elsewhere', 'DNS:elsewhere.invalid');
  const trusted = join(directory.path, 'trusted.pem');
  writeFileSync(trusted, authority.cert + elsewhere.cert);
  const cases: [Server, RegExp][] = [
    [createServer(await signCertificate(authority, 'good', 1), accept), /^1 3000000$/],
    [createServer(stranger, accept), /^1 \w+_REFUSED .*DEPTH_ZERO_SELF_SIGNED_CERT.*NODE_EXTRA_CA_CERTS/],
    [createServer(await signCertificate(stranger, 'foreign', 1), accept), /^1 \w+_REFUSED .*UNABLE_TO_.*NODE_EXTRA_CA/],
    [createServer(await signCertificate(authority, 'old', 0), accept), /^1 \w+_REFUSED .*CERT_HAS_EXPIRED.*renew/],
    [createServer(elsewhere, accept), /^1 \w+_REFUSED .*ALTNAME_INVALID.*another host name/],
    [createPlainServer(accept), /^1 \w+_REFUSED .*http:\/\/ endpoint/],
    [createRawServer((socket) => socket.once('data', () => socket.resetAndDestroy())), /^2 \w+_UNAVAILABLE /],
  ];
  const endpoints: string[] = [];
  for (const [server] of cases) {
    await once(server.listen(0, '127.0.0.1'), 'listening');
    atEnd(t, () => void server.close());
    endpoints.push(`https://127.0.0.1:${(server.address() as AddressInfo).port}`);
  }
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: trusted };
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', CLIENT, ...endpoints], {
    env,
  });
  const outcomes = JSON.parse(stdout) as string[];
  for (const [index, [, expected]] of cases.entries()) assert.match(outcomes[index] ?? '', expected);
});

test('a new store does not open on an endpoint whose certificate is not trusted', { skip }, async (t) => {
  const directory = temporaryDirectory();
  atEnd(t, () => directory.remove());
  const server = createServer(await makeCertificate(directory.path, 'stranger'), accept);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  atEnd(t, () => void server.close());
  const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const credentials = { accessKeyId: 'dummy-id', secretAccessKey: 'dummy-secret' };
  const dir = join(directory.path, 'store');
  const opening = open({ dir, objects: s3({ bucket: 'bucket', endpoint, credentials }) });
  await assert.rejects(
    opening.then((store) => store.close()),
    { code: 'ERR_MILLRACE_REFUSED', message: /NODE_EXTRA_CA_CERTS/ },
  );
  assert.ok(!existsSync(dir));
});
