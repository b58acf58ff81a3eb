/** The TLS options of every port: protocol versions, ciphers, no renegotiation or resumption. */
import { constants } from "node:crypto";
import type { SecureContextOptions } from "node:tls";

/** Certificate, key and, if the other side needs a certificate, the CAs that sign those. */
export type Certificate = Pick<SecureContextOptions, "cert" | "key" | "ca">;

/** TLS 1.2 only with forward secrecy and authenticated encryption; TLS 1.3 always has both. */
export function secureOptions(certificate: Certificate): SecureContextOptions {
  return {
    ...certificate,
    minVersion: "TLSv1.2",
    ciphers: "ECDHE+AESGCM:ECDHE+CHACHA20",
    secureOptions:
      // A client could have the node compute one handshake after the other.
      constants.SSL_OP_NO_RENEGOTIATION |
      // A resumed session skips verification of the client's certificate, which may have expired.
      (certificate.ca === undefined ? 0 : constants.SSL_OP_NO_TICKET),
  };
}

/**
 * Why the other side's certificate is rejected.
 * @param code of OpenSSL, such as CERT_HAS_EXPIRED
 */
export function describeCertificateError(code: string): string {
  if (!/EXPIRED|NOT_YET/.test(code)) return code;
  return `${code} by this node's clock, ${new Date().toISOString()}`;
}
