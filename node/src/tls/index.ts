/** Exports of what all ports with TLS share. */

export {
  type CertificateSource,
  certificateOf,
  contextOf,
  followCertificate,
} from "./client-certificate.ts";
export { type PeerName, readPeerName, showPeerName } from "./peer-name.ts";
export { awaitFirstByte, takePlainToo } from "./plain-too.ts";
export { type Certificate, describeFault, withRules } from "./rules.ts";
