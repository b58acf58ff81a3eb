/**
 * The peer transport: Raft messages, snapshots and queries between members, over TCP with mutual
 * TLS. It corresponds to etcd's rafthttp.
 */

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
