/** Creates CAs and issues certificates, for `kv`, the local cluster and the operator. */
export {
  type CertificatePair,
  createCa,
  issueCertificate,
  type Validity,
  validForDays,
} from "./certificates.ts";
