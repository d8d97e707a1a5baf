/** Builds the SDK's client so that it does one thing: send one request and report what came of it. */
import type { S3Client, S3ClientConfig } from '@aws-sdk/client-s3';
import { RETRY_DEFAULT, systemRetryEnvironment, type RetryEnvironment } from '../../object/retry.ts';
import { adjustDigests } from './digests.ts';
import { ATTEMPTS_DEFAULT, REQUEST_TIMEOUT_DEFAULT, type S3Settings } from './options.ts';
import { StallLimit } from './stall-limit.ts';
import type { ProxyRules } from './proxy-rules.ts';
import { S3Requests } from './requests.ts';
import { SigningClient } from './signing-client.ts';
import { StoreMemory } from './store-memory.ts';
import { Transport } from './transport.ts';
import { rejectWebPages } from './web-pages.ts';
import { sdk } from './sdk.ts';

const REGION_OF_OTHER_SERVERS = 'us-east-1';
/** AWS reserves these endings for directory buckets and their access points. */
const DIRECTORY_BUCKET = /--xa?-s3$/;

/** The requests of one bucket, for checked options. `shared` is the memory of all threads of the store. */
export function openRequests(
  options: S3Settings,
  environment: RetryEnvironment = systemRetryEnvironment,
  shared?: SharedArrayBuffer,
  proxies: ProxyRules = {},
): S3Requests {
  const { bucket, prefix = '', credentials, endpoint, requestTimeout = REQUEST_TIMEOUT_DEFAULT } = options;
  const { accessKeyId, secretAccessKey, sessionToken } = credentials ?? {};
  const secrets = [secretAccessKey, sessionToken, accessKeyId].filter((secret) => secret !== undefined);
  const memory = new StoreMemory(shared);
  if (DIRECTORY_BUCKET.test(bucket)) memory.learn('isDirectoryBucket');
  const { proxy } = options;
  const transport = new Transport(requestTimeout, typeof proxy === 'string' ? { http: proxy, https: proxy } : proxies);
  return new S3Requests({
    client: new SigningClient(() => openClient(options, transport, memory)),
    memory,
    bucket,
    prefix,
    place: `bucket ${bucket} of ${endpoint ?? 'AWS'}`,
    proxy: () => transport.proxy,
    secrets,
    policy: { ...RETRY_DEFAULT, attempts: options.attempts ?? ATTEMPTS_DEFAULT },
    environment,
    stallLimit: new StallLimit(requestTimeout, memory),
    hasProvider: credentials === undefined,
    conditionalWrites: options.conditionalWrites ?? true,
  });
}

function openClient(options: S3Settings, transport: Transport, memory: StoreMemory): S3Client {
  const { endpoint, credentials } = options;
  const region = options.region ?? (endpoint === undefined ? undefined : REGION_OF_OTHER_SERVERS);
  const config: S3ClientConfig = {
    forcePathStyle: options.forcePathStyle ?? endpoint !== undefined,
    maxAttempts: 1,
    // The newer checksum trailers are refused by Ceph and Swift, and other servers ignore them. `Content-MD5` is
    // checked by AWS and Ceph alike, so uploads carry that.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    // One round trip less for each part; a refused part is at most `partBytes` sent in vain.
    expectContinueHeader: false,
    // The SDK caches a failure to get a directory bucket's session for ever, and leaves a failed renewal unhandled.
    disableS3ExpressSessionAuth: true,
    requestHandler: transport,
    ...(region === undefined ? {} : { region }),
    ...(endpoint === undefined ? {} : { endpoint }),
    ...(credentials === undefined ? {} : { credentials: { ...credentials } }),
  };
  const client = new (sdk().S3Client)(config);
  adjustDigests(client, memory);
  rejectWebPages(client, memory);
  return client;
}
