/**
 * Finds Services whose cluster IPs or node ports another Service has taken. An undo never writes
 * IPAddress objects or allocation ranges: the API server repairs them to match the Services.
 */
import { fieldsOf } from "@kvcluster/protocol/kubernetes";
import { ADDRESSES, SERVICES } from "./resources.ts";
import { itemsOf, type StoredItem, stringOf } from "./stored-item.ts";

export function clusterIpsOf(item: StoredItem): readonly string[] {
  if (item.directory !== SERVICES) return [];
  const ips = [item.spec["clusterIP"], ...itemsOf(item.spec["clusterIPs"])].map(stringOf);
  return [...new Set(ips)].filter((ip) => ip !== "" && ip !== "None");
}

export function nodePortsOf(item: StoredItem): readonly number[] {
  if (item.directory !== SERVICES) return [];
  const ports = itemsOf(item.spec["ports"]).map((port) => fieldsOf(port)["nodePort"]);
  return [...ports, item.spec["healthCheckNodePort"]].map(Number).filter((port) => port > 0);
}

function addressesOf(item: StoredItem): readonly string[] {
  return [
    ...clusterIpsOf(item).map((ip) => `cluster IP ${ip}`),
    ...nodePortsOf(item).map((port) => `node port ${port}`),
  ];
}

export class Addresses {
  /** The namespace and name of the Service that has each address. */
  readonly #holders = new Map<string, string>();

  constructor(live: readonly StoredItem[]) {
    for (const item of live.filter(({ directory }) => directory === ADDRESSES)) {
      const { namespace, name } = fieldsOf(item.spec["parentRef"]);
      this.#holders.set(`cluster IP ${item.name}`, `${stringOf(namespace)}/${stringOf(name)}`);
    }
    for (const item of live) {
      for (const one of addressesOf(item)) this.#holders.set(one, `${item.namespace}/${item.name}`);
    }
  }

  /** Returns why a Service can't have its addresses again, or null if it can. */
  conflictOf(item: StoredItem): string | null {
    for (const address of addressesOf(item)) {
      const holder = this.#holders.get(address);
      if (holder === undefined || holder === `${item.namespace}/${item.name}`) continue;
      return `its ${address} now belongs to Service ${holder}. Create it again with kubectl`;
    }
    return null;
  }
}
