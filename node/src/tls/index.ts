/** Socket and TLS code that the client ports and the peer port share. */

export { abortHttp1 } from "./abort-http1.ts";
export {
  type CertificateSource,
  certificateOf,
  contextOf,
  followCertificate,
} from "./client-certificate.ts";
export { type Certificate, describeCertificateError, secureOptions } from "./options.ts";
export { type PeerName, readPeerName, showPeerName } from "./peer-name.ts";
export { acceptPlaintext, awaitFirstByte } from "./plaintext.ts";
