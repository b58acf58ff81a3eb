/** Exports of what makes certificates. */
export {
  type CertificatePair,
  createAuthority,
  issueCertificate,
  type Validity,
  validForDays,
} from "./certificates.ts";
