/** Executes the planner's requests to the store. Each can be repeated after a crash. */
import { KVClientError, type KVStoreClient } from "@kvcluster/client";
import type {
  KVCluster,
  memberAddresses,
  NodeView,
  ObservedPod,
  StoreAction,
} from "../model/index.ts";
import type { StoreResult } from "../reconcile/index.ts";
import { changeUser } from "./change-user.ts";
import type { LeadershipTransfers } from "./leadership-transfers.ts";
import { MembersError } from "./members-error.ts";

export type AddressesOf = typeof memberAddresses;
type Addresses = ReturnType<AddressesOf>;

export interface Store {
  readonly cluster: KVCluster;
  readonly pods: readonly ObservedPod[];
  readonly nodes: readonly NodeView[];
  /** The clients of the store's nodes, by pod name. */
  readonly clients: ReadonlyMap<string, KVStoreClient>;
  readonly addressesOf: AddressesOf;
  readonly transfers: LeadershipTransfers;
}

/** How long a drain lasts. Each reconcile extends it, so it lapses if a scale-down is canceled. */
const DRAIN_MS = 30_000;

export async function executeStoreAction(store: Store, action: StoreAction): Promise<StoreResult> {
  switch (action.type) {
    case "bootstrap": {
      const { clusterId } = await clientOf(store, action.pod).admin.bootstrap();
      return { type: "bootstrapped", clusterId };
    }
    case "addMember":
      return await addMember(store, action.pod);
    case "removeMember":
      return await removeMember(store, action.nodeId);
    case "transferLeadership":
      return await transferLeadership(store, action.to);
    case "drainNode":
      await clientOf(store, action.pod).admin.drain({ durationMs: DRAIN_MS });
      return { type: "done" };
    case "configureShards":
      await leaderOf(store).admin.configureShards(action.request);
      return { type: "done" };
    case "recoverShards":
      await leaderOf(store).admin.recoverShards({ shards: action.shards });
      return { type: "done" };
    case "updateUsers":
      for (const change of action.changes)
        await changeUser(leaderOf(store), change, action.managedBy);
      return { type: "done" };
    case "updateAddresses": {
      const addresses = addressesIn(store, action.member);
      await leaderOf(store).admin.updateMember(action.nodeId, addresses);
      return { type: "done" };
    }
  }
}

async function addMember(store: Store, pod: string): Promise<StoreResult> {
  const newcomer = clientOf(store, pod);
  const addresses = addressesIn(store, pod);
  const { incarnation, featureVersionSupported } = await newcomer.status();
  const body = { incarnation, featureVersionSupported, name: pod, ...addresses };
  const added = await leaderOf(store).admin.addMember(body);
  assertSameCluster(store.cluster, added.clusterId);
  const { clusterId, nodeId, members } = added;
  await newcomer.admin.join({ clusterId, nodeId, members });
  return { type: "done" };
}

function addressesIn({ cluster, pods, addressesOf }: Store, pod: string): Addresses {
  const { scheme = "http" } = pods.find(({ name }) => name === pod) ?? {};
  return addressesOf(cluster.metadata, pod, scheme);
}

/** Removes a member by ID, never by name, because a replacement may have the same name. */
async function removeMember(store: Store, nodeId: number): Promise<StoreResult> {
  try {
    await leaderOf(store).admin.removeMember(nodeId);
  } catch (error) {
    const isGone = error instanceof KVClientError && error.code === "MEMBER_NOT_FOUND";
    if (!isGone) throw error;
  }
  return { type: "done" };
}

/**
 * Checks that a cluster ID is the KVCluster's, if it has one.
 * @throws FOREIGN_CLUSTER
 */
export function assertSameCluster(cluster: KVCluster, clusterId: string): void {
  const known = cluster.status?.clusterId;
  if (known === undefined || known === clusterId) return;
  const message = `the nodes belong to cluster ${clusterId}, the resource to ${known}`;
  throw new MembersError("FOREIGN_CLUSTER", message);
}

/**
 * Requests a leadership transfer.
 * @throws MembersError LEADER_UNCHANGED if one failed before
 */
async function transferLeadership(store: Store, to: string | null): Promise<StoreResult> {
  const { pod, knows } = leaderIn(store);
  const key = store.cluster.metadata;
  const decision = store.transfers.take(key, knows);
  try {
    if (decision !== "wait") await clientOf(store, pod).admin.transferLeader(to);
  } catch (error) {
    // The transfer failed with an explicit error, so allow another attempt without a delay.
    store.transfers.forget(key);
    throw error;
  }
  if (decision === "first") return { type: "done" };
  const what = `${knows} still leads after a leadership transfer to ${to ?? "the best voter"}`;
  throw new MembersError("LEADER_UNCHANGED", `${what}; retrying at most once a minute`);
}

function leaderOf(store: Store): KVStoreClient {
  return clientOf(store, leaderIn(store).pod);
}

/** Picks the leader of the highest term, or else any node that can forward to a leader. */
function leaderIn(store: Store): { readonly pod: string; readonly knows: string } {
  const views = store.nodes.flatMap((node) =>
    node.type === "responded" && node.status !== null && node.status.leader !== null
      ? [{ pod: node.pod, ...node.status.node, knows: node.status.leader.name }]
      : [],
  );
  const newest = views.toSorted((a, b) => b.term - a.term);
  const found = newest.find(({ role }) => role === "leader") ?? newest[0];
  if (found !== undefined) return found;
  throw new MembersError("NO_LEADER", "no node of the store knows a leader");
}

export function clientOf(store: Store, pod: string): KVStoreClient {
  const client = store.clients.get(pod);
  if (client !== undefined) return client;
  throw new MembersError("NO_ADDRESS", `pod ${pod} has no address`);
}
