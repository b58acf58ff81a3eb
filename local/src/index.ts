/** Exports of the local cluster: the balancer and the launcher behind `make run`. */

export {
  type CertificatePair,
  createCa,
  issueCertificate,
  type Validity,
  validForDays,
} from "@kvcluster/certificates";
export { Balancer } from "./balancer/balancer.ts";
