/**
 * The peer transport: Raft messages, snapshots and queries between members, over TCP with mutual
 * TLS. It corresponds to etcd's rafthttp.
 */

export {
  type CertificateSource,
  defaultTransportLimits,
  type HostPort,
  type QueryHandler,
} from "./options.ts";
export type { PeerStats, TransportStats } from "./stats.ts";
export { TcpTransport } from "./tcp-transport.ts";
