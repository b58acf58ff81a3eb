/**
 * Keeps one client for each queried pod, and closes it when the pod or its address goes away. While
 * a cluster has connections, its admin secret stays in memory to mint short-lived tokens. Neither
 * secrets nor tokens are ever logged.
 */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { type ClientLimits, KVStoreClient, type KVStoreClientOptions } from "@kvcluster/client";
import type { KvClaim } from "@kvcluster/protocol";
import type { KVCluster, ObservedPod } from "../model/index.ts";
import { OPERATOR_NAME, podHost, ports } from "../model/index.ts";
import type { ClusterKey, NodeAccess } from "../reconcile/index.ts";

/** The operator's tokens grant only `admin`, because it never reads keys. */
const grants: KvClaim = [{ prefix: "", verbs: ["admin"] }];

/** Client limits. Two attempts, so that a connection that the node has closed isn't a failure. */
const limits = {
  attemptsMax: 2,
  timeoutMs: 5_000,
  readAttemptTimeoutMs: 4_000,
  connectTimeoutMs: 1_000,
  connectionsPerEndpointMax: 4,
  // Keep idle connections longer than the time between two reconciles, so that they're reused.
  idleTimeoutMs: 45_000,
  // The largest response is the list of users, of which a store holds 512 KiB in binary.
  responseBytesMax: 4_194_304,
} as const satisfies Partial<ClientLimits>;

/** Base URL of a pod's client port, or null while it has no address. */
export type EndpointOf = (pod: ObservedPod) => string | null;

export const podEndpoint: EndpointOf = ({ ip }) => {
  if (ip === null) return null;
  return `http://${ip.includes(":") ? `[${ip}]` : ip}:${ports.http}`;
};

/** Connects by IP, because DNS for the pod's name, which TLS verifies, may be missing or stale. */
async function connectTo(ip: string): Promise<Socket> {
  const socket = connect({ host: ip, port: ports.http, noDelay: true });
  try {
    await once(socket, "connect", { signal: AbortSignal.timeout(limits.connectTimeoutMs) });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

type Reached = Pick<KVStoreClientOptions, "endpoints" | "tls" | "connect">;

/** Returns the client options for a pod that accepts only TLS. */
function securely({ metadata }: KVCluster, { name, ip }: ObservedPod, ca: string): Reached | null {
  return ip === null || ca === ""
    ? null
    : {
        endpoints: `https://${podHost(metadata, name)}:${ports.http}`,
        tls: { ca },
        connect: () => connectTo(ip),
      };
}

interface Connections {
  readonly caCerts: string;
  readonly secret: Uint8Array;
  /** The clients, keyed by pod address and, with TLS, by pod name. */
  readonly clients: Map<string, KVStoreClient>;
}

export class NodeConnections {
  readonly #endpointOf: EndpointOf;
  readonly #clusters = new Map<string, Connections>();
  readonly #closing = new Set<Promise<void>>();

  constructor(endpointOf: EndpointOf) {
    this.#endpointOf = endpointOf;
  }

  /** The number of connections that are open or being opened, for tests. */
  get size(): number {
    return [...this.#clusters.values()].reduce((sum, { clients }) => sum + clients.size, 0);
  }

  /** Returns a client for each pod with an address, by pod name. Closes all other clients. */
  open(cluster: KVCluster, access: NodeAccess): ReadonlyMap<string, KVStoreClient> {
    const connections = this.#connectionsOf(cluster, access);
    const opened = new Map<string, KVStoreClient>();
    const wanted = new Set<string>();
    for (const pod of access.pods) {
      const reached = this.#reach(cluster, pod, access);
      if (reached === null) continue;
      const key = `${reached.endpoints} ${pod.ip}`;
      wanted.add(key);
      const client = connections.clients.get(key) ?? openClient(reached, access);
      connections.clients.set(key, client);
      opened.set(pod.name, client);
    }
    for (const [key, client] of connections.clients) {
      if (wanted.has(key)) continue;
      connections.clients.delete(key);
      this.#close(client);
    }
    return opened;
  }

  #reach(cluster: KVCluster, pod: ObservedPod, { caCerts }: NodeAccess): Reached | null {
    if (pod.scheme === "https") return securely(cluster, pod, caCerts);
    const endpoints = this.#endpointOf(pod);
    return endpoints === null ? null : { endpoints };
  }

  forget(key: ClusterKey): void {
    const name = nameOf(key);
    const connections = this.#clusters.get(name);
    this.#clusters.delete(name);
    for (const client of connections?.clients.values() ?? []) this.#close(client);
  }

  /** Closes all clients, which fails their running calls. */
  async close(): Promise<void> {
    for (const { clients } of this.#clusters.values()) {
      for (const client of clients.values()) this.#close(client);
    }
    this.#clusters.clear();
    await Promise.all(this.#closing);
  }

  #connectionsOf({ metadata }: KVCluster, { secret, caCerts }: NodeAccess): Connections {
    const known = this.#clusters.get(nameOf(metadata));
    const isSame = known?.caCerts === caCerts && Buffer.compare(known.secret, secret) === 0;
    if (known !== undefined && isSame) return known;
    this.forget(metadata);
    const made: Connections = { secret, caCerts, clients: new Map() };
    this.#clusters.set(nameOf(metadata), made);
    return made;
  }

  #close(client: KVStoreClient): void {
    const closed = client.close().finally(() => this.#closing.delete(closed));
    this.#closing.add(closed);
  }
}

function nameOf({ namespace, name }: ClusterKey): string {
  return `${namespace}/${name}`;
}

function openClient(reached: Reached, { secret }: NodeAccess): KVStoreClient {
  return new KVStoreClient({
    ...reached,
    auth: { secret, user: OPERATOR_NAME, grants },
    limits,
  });
}
