/** Request and response headers, and the negotiation of versions. */
import { type Api, defineApi } from '../api.ts';
import { type Broker, BROKER_APIS } from '../broker.ts';
import { CODES } from '../errors.ts';
import { ProtocolViolation, WireReader } from '../wire/reader.ts';
import { array, int16, int32, since, string, struct } from '../wire/schema.ts';
import { WireWriter } from '../wire/writer.ts';
import { type Login, SASL_AUTHENTICATE, SASL_HANDSHAKE } from './sasl.ts';

export type ConnectionParts = Broker & { readonly login: Login };

export interface Request {
  readonly api: Api<ConnectionParts>;
  readonly version: number;
  readonly correlationId: number;
  readonly clientId: string;
  readonly body: unknown;
  /** Of all its arrays together. */
  readonly elements?: number;
}

const HEADER = struct({ key: int16, version: int16, correlationId: int32, clientId: string.orNull });

const API_VERSIONS: Api<unknown> = defineApi({
  key: 18,
  name: 'ApiVersions',
  versions: [0, 4],
  flexibleFrom: 3,
  request: struct({ clientSoftwareName: since(3, string), clientSoftwareVersion: since(3, string) }),
  response: struct({
    errorCode: int16,
    apiKeys: array(struct({ apiKey: int16, minVersion: int16, maxVersion: int16 })),
    throttleTimeMs: since(1, int32),
  }),
  handle: () => ({ apiKeys: RANGES }),
});

/** Answered in version 0, which tells the client what to retry with. */
const TOO_NEW: Api<unknown> = {
  ...API_VERSIONS,
  handle: () => ({ errorCode: CODES.UNSUPPORTED_VERSION, apiKeys: RANGES }),
};

const BEFORE_LOGIN: readonly Api<ConnectionParts>[] = [API_VERSIONS, SASL_HANDSHAKE, SASL_AUTHENTICATE];

export const APIS: readonly Api<ConnectionParts>[] = [...BEFORE_LOGIN, ...BROKER_APIS].sort((a, b) => a.key - b.key);

const BY_KEY = new Map(APIS.map((api) => [api.key, api]));
const RANGES = APIS.map(({ key, versions: [minVersion, maxVersion] }) => ({ apiKey: key, minVersion, maxVersion }));

/** Throws `ProtocolViolation`. Surplus bytes are ignored, as Kafka does: librdkafka sends some. */
export function readRequest(frame: Buffer, isAuthenticated: boolean): Request {
  const reader = new WireReader(frame);
  const header = HEADER.read(reader);
  const { key, version, correlationId } = header;
  const clientId = header.clientId ?? '';
  const api = BY_KEY.get(key);
  if (api === undefined) throw new ProtocolViolation(`requests with API key ${key} are not supported`);
  if (!isAuthenticated && !BEFORE_LOGIN.includes(api)) {
    throw new ProtocolViolation(`${api.name} came before authentication: the client must use SASL/PLAIN`);
  }
  const [first, last] = api.versions;
  if (version < first || version > last) {
    if (api === API_VERSIONS) return { api: TOO_NEW, version: 0, correlationId, clientId, body: undefined };
    throw new ProtocolViolation(`the version of ${api.name} must be from ${first} to ${last}, not ${version}`);
  }
  reader.version = version;
  reader.flexible = version >= api.flexibleFrom;
  reader.skipTags();
  return { api, version, correlationId, clientId, body: api.request.read(reader), elements: reader.elements };
}

export function writeResponse({ api, version, correlationId }: Request, response: unknown): Uint8Array[] {
  const writer = new WireWriter();
  writer.version = version;
  writer.flexible = version >= api.flexibleFrom;
  int32.write(writer, correlationId);
  // A client reads this header before it knows which versions the broker has.
  if (api !== API_VERSIONS) writer.noTags();
  api.response.write(writer, response);
  return writer.frame();
}
