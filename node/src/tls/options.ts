/** The TLS options of every port: protocol versions, ciphers, no renegotiation or resumption. */
import { constants } from "node:crypto";
import type { SecureContextOptions } from "node:tls";

/** A certificate and its key, plus the trusted CAs if the other side needs a certificate. */
export type Certificate = Pick<SecureContextOptions, "cert" | "key" | "ca">;

/** Returns the TLS options. TLS 1.2 needs forward secrecy and AEAD, which 1.3 always has. */
export function secureOptions(certificate: Certificate): SecureContextOptions {
  return {
    ...certificate,
    minVersion: "TLSv1.2",
    ciphers: "ECDHE+AESGCM:ECDHE+CHACHA20",
    secureOptions:
      // With renegotiation, a client could make the node compute endless handshakes.
      constants.SSL_OP_NO_RENEGOTIATION |
      // A resumed session skips verification of the client's certificate, which may have expired.
      (certificate.ca === undefined ? 0 : constants.SSL_OP_NO_TICKET),
  };
}

/**
 * Explains why the other side's certificate was rejected.
 * @param code an OpenSSL error code, such as CERT_HAS_EXPIRED
 */
export function describeCertificateError(code: string): string {
  if (!/EXPIRED|NOT_YET/.test(code)) return code;
  return `${code} by this node's clock, ${new Date().toISOString()}`;
}
