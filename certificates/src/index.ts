/** Exports of what makes certificates. */
export {
  type CertificatePair,
  createCa,
  issueCertificate,
  type Validity,
  validForDays,
} from "./certificates.ts";
