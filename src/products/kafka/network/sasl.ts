/** SASL/PLAIN (RFC 4616) on one connection. The password is the token. */
import { createHash, timingSafeEqual } from 'node:crypto';
import { type Api, defineApi } from '../api.ts';
import { CODES } from '../errors.ts';
import { array, bytes, int16, int64, since, string, struct } from '../wire/schema.ts';

const MECHANISM = 'PLAIN';

export class Login {
  /** What must come next. After version 0 of the handshake, credentials come bare, without a request header. */
  step: 'handshake' | 'request' | 'bare' | 'done';
  /** Why the connection must be closed after the response. */
  failure: string | undefined;
  readonly #token: string | undefined;

  constructor(token: string | undefined) {
    this.#token = token;
    this.step = token === undefined ? 'done' : 'handshake';
  }

  authenticate(credentials: Buffer): void {
    const [identity, user, password, ...rest] = credentials.toString().split('\0');
    const isWellFormed = password !== undefined && rest.length === 0 && (identity === '' || identity === user);
    if (isWellFormed && timingSafeEqual(digest(password), digest(this.#token ?? ''))) this.step = 'done';
    else this.failure = 'authentication failed: the SASL/PLAIN password must be the token';
  }
}

function digest(text: string): Buffer {
  return createHash('sha256').update(text).digest();
}

export const SASL_HANDSHAKE: Api<{ readonly login: Login }> = defineApi({
  key: 17,
  name: 'SaslHandshake',
  versions: [0, 1],
  flexibleFrom: Infinity,
  request: struct({ mechanism: string }),
  response: struct({ errorCode: int16, mechanisms: array(string) }),
  handle: ({ mechanism }, { version }, { login }) => {
    if (login.step !== 'handshake') return { errorCode: CODES.ILLEGAL_SASL_STATE };
    if (mechanism !== MECHANISM) {
      login.failure = `the SASL mechanism must be ${MECHANISM}`;
      return { errorCode: CODES.UNSUPPORTED_SASL_MECHANISM, mechanisms: [MECHANISM] };
    }
    login.step = version === 0 ? 'bare' : 'request';
    return { mechanisms: [MECHANISM] };
  },
});

export const SASL_AUTHENTICATE: Api<{ readonly login: Login }> = defineApi({
  key: 36,
  name: 'SaslAuthenticate',
  versions: [0, 2],
  flexibleFrom: 2,
  request: struct({ authBytes: bytes }),
  response: struct({
    errorCode: int16,
    errorMessage: string.orNull,
    authBytes: bytes,
    sessionLifetimeMs: since(1, int64),
  }),
  handle: ({ authBytes }, _call, { login }) => {
    if (login.step !== 'request') {
      return { errorCode: CODES.ILLEGAL_SASL_STATE, errorMessage: 'no SASL handshake is in progress' };
    }
    login.authenticate(authBytes);
    if (login.failure === undefined) return {};
    return { errorCode: CODES.SASL_AUTHENTICATION_FAILED, errorMessage: login.failure };
  },
});
