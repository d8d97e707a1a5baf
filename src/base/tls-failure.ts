/** Failures of a TLS handshake that no retry cures. Resets, timeouts and corrupt records are not among them. */

export type TlsFailure =
  /** No trusted authority signed the certificate. */
  | 'untrusted'
  /** The certificate is outside its period of validity. */
  | 'dates'
  /** The certificate is for another host. */
  | 'name'
  /** The server does not speak TLS, or no version or cipher in common, or wants a client certificate. */
  | 'protocol';

/** OpenSSL's verification results as Node names them, less those about dates and names. */
const UNTRUSTED = new RegExp(
  '^(CERT_|CRL_|DEPTH_ZERO_|SELF_SIGNED_|UNABLE_TO_|ERROR_IN_C(ERT|RL)_|' +
    '(INVALID_CA|INVALID_PURPOSE|PATH_LENGTH_EXCEEDED)$)',
);
const PROTOCOL = new RegExp(
  'wrong.version.number|packet.length.too.long|unsupported.protocol|dh.key.too.small|legacy.renegotiation|' +
    'alert.(protocol.version|handshake.failure|certificate.required|bad.certificate|unknown.ca|unrecognized.name)',
  'i',
);

/** `undefined` for any other error. */
export function tlsFailureOf(error: unknown): TlsFailure | undefined {
  const { code, message } = (error ?? {}) as { readonly code?: unknown; readonly message?: unknown };
  if (typeof code !== 'string') return undefined;
  if (code === 'CERT_HAS_EXPIRED' || code === 'CERT_NOT_YET_VALID') return 'dates';
  if (code.startsWith('ERR_TLS_CERT_ALTNAME_') || code === 'HOSTNAME_MISMATCH') return 'name';
  if (UNTRUSTED.test(code)) return 'untrusted';
  // A handshake that fails under a pending write has OpenSSL's reason in its message only.
  const reason = code === 'EPROTO' ? String(message) : code;
  return (code === 'EPROTO' || code.startsWith('ERR_SSL_')) && PROTOCOL.test(reason) ? 'protocol' : undefined;
}
