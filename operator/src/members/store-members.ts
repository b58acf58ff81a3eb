/** Implements `MembersPort` over HTTP, by querying a store's nodes at their pods' addresses. */

import type { KVCluster, NodeView, StoreAction } from "../model/index.ts";
import { hasSharding, isShard, memberAddresses } from "../model/index.ts";
import type {
  ClusterKey,
  MembersPort,
  NodeAccess,
  StoreAccess,
  StoreResult,
} from "../reconcile/index.ts";
import { confirmMembers } from "./confirm-members.ts";
import { LeadershipTransfers } from "./leadership-transfers.ts";
import { toMembersError } from "./members-error.ts";
import { type EndpointOf, NodeConnections, podEndpoint } from "./node-connections.ts";
import { queryNode } from "./query-node.ts";
import { type AddressesOf, executeStoreAction } from "./store-actions.ts";

export interface StoreMembersOptions {
  /** Returns a pod's base URL. Default: the pod's IP address and the client port. */
  readonly endpointOf?: EndpointOf;
  /** Returns a member's advertised addresses. Default: its name in the headless Service. */
  readonly addressesOf?: AddressesOf;
}

/** Implements `MembersPort`, and keeps one client for each pod. */
export class StoreMembers implements MembersPort, AsyncDisposable {
  readonly #connections: NodeConnections;
  readonly #addressesOf: AddressesOf;
  readonly #transfers = new LeadershipTransfers(() => performance.now());

  constructor(options: StoreMembersOptions = {}) {
    this.#connections = new NodeConnections(options.endpointOf ?? podEndpoint);
    this.#addressesOf = options.addressesOf ?? memberAddresses;
  }

  /** The number of open clients, for tests and metrics. */
  get connections(): number {
    return this.#connections.size;
  }

  async queryNodes(cluster: KVCluster, access: NodeAccess): Promise<readonly NodeView[]> {
    const clients = this.#connections.open(cluster, access);
    const { backup, encryption, shardOf } = cluster.spec;
    // Query the backup status if backups are on, or if old encryption keys are to be deleted.
    const withBackup =
      shardOf === undefined && (backup ?? encryption.deleteOldKeysAfter) !== undefined;
    const withShards = hasSharding(cluster) || isShard(cluster);
    const options = { withShards, withBackup, withUsers: !isShard(cluster) };
    return await Promise.all([...clients].map(([pod, client]) => queryNode(pod, client, options)));
  }

  async execute(
    cluster: KVCluster,
    action: StoreAction,
    access: StoreAccess,
  ): Promise<StoreResult> {
    const clients = this.#connections.open(cluster, access);
    const store = {
      cluster,
      pods: access.pods,
      nodes: access.nodes,
      clients,
      addressesOf: this.#addressesOf,
      transfers: this.#transfers,
    };
    try {
      return await executeStoreAction(store, action);
    } catch (error) {
      throw toMembersError(action.type, error);
    }
  }

  async confirmMembers(cluster: KVCluster, access: StoreAccess): Promise<ReadonlySet<string>> {
    try {
      return await confirmMembers(cluster, this.#connections.open(cluster, access));
    } catch (error) {
      throw toMembersError("confirm the members", error);
    }
  }

  forget(key: ClusterKey): void {
    this.#connections.forget(key);
    this.#transfers.forget(key);
  }

  async close(): Promise<void> {
    await this.#connections.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
