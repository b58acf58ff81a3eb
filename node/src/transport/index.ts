// Exports of the transport layer: everything other layers may use of it is exported here by name.

export { SECRET_BYTES_MIN } from "./connection/handshake.ts";
export {
  type CertificateSource,
  defaultTransportLimits,
  type HostPort,
  parseAddress,
  type QueryHandler,
} from "./options.ts";
export type { PeerStats, TransportStats } from "./stats.ts";
export { TcpTransport } from "./tcp-transport.ts";
