/** Socket and TLS code that the client ports and the peer port share. */

export {
  type CertificateSource,
  certificateOf,
  contextOf,
  followCertificate,
} from "./client-certificate.ts";
export { describeCertificateError, secureOptions } from "./options.ts";
export { type PeerName, readPeerName, showPeerName } from "./peer-name.ts";
export { acceptPlaintext, awaitFirstByte } from "./plaintext.ts";
export { readDirectly } from "./read-directly.ts";
