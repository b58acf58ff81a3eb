/**
 * Splits a listen address of the configuration, whose form the schema has checked, and finds the
 * address that this machine can listen on.
 */
import { createServer } from "node:net";
import type { Config } from "../config/index.ts";
import type { HostPort } from "../transport/index.ts";

/** Parses a listen address, `host:port` or `[v6]:port`. Port 0 picks a free port. */
export function listenAddress(address: string): HostPort {
  const at = address.lastIndexOf(":");
  return {
    host: address.slice(0, at).replace(/^\[(.*)\]$/, "$1"),
    port: Number(address.slice(at + 1)),
  };
}

const EVERY_ADDRESS = /^\[[0:]+\]:/;

/**
 * Replaces the wildcard address `[::]`, which covers IPv4 and IPv6, with `0.0.0.0` if the kernel
 * has no IPv6. This lets one configuration work on every machine.
 * @param canListen reports whether a socket can be bound to a host; by default a bind is tried
 */
export async function usableListeners(
  listen: Config["listen"],
  canListen: (host: string) => Promise<boolean> = isBindable,
): Promise<Config["listen"]> {
  const { http, peer, metrics, etcd } = listen;
  const isMeant = [http, peer, metrics, etcd].some((address) => EVERY_ADDRESS.test(address));
  if (!isMeant || (await canListen("::"))) return listen;
  const usable = (address: string): string => address.replace(EVERY_ADDRESS, "0.0.0.0:");
  return {
    http: usable(http),
    peer: usable(peer),
    metrics: usable(metrics),
    etcd: usable(etcd),
  };
}

function isBindable(host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", () => resolve(false));
    server.listen({ host, port: 0 }, () => server.close(() => resolve(true)));
  });
}
