/**
 * Confirms the member list before a claim is deleted. The result has to hold against a deposed
 * leader, and against a configuration change that is appended but may roll back.
 *
 * 1. Query all nodes. The leader is the one that claims to be in the highest term.
 * 2. A majority of its voters must list the same members, so the list is committed (Raft §5.4).
 * 3. A linearizable read through the leader proves that it still led when it responded.
 * 4. A deposed leader forwards that read, so it must report the same term and members again.
 */
import type { KVStoreClient } from "@kvcluster/client";
import type { ClusterStatus } from "@kvcluster/protocol";
import type { KVCluster } from "../model/index.ts";
import { MembersError } from "./members-error.ts";
import { assertSameCluster } from "./store-actions.ts";

const ASK_TIMEOUT_MS = 2_000;

type Asked = Pick<KVStoreClient, "cluster">;

interface Response {
  readonly client: Asked;
  readonly status: ClusterStatus;
}

/** @throws MembersError NO_LEADER, UNPROVEN, FOREIGN_CLUSTER; KVClientError of the read */
export async function confirmMembers(
  cluster: KVCluster,
  clients: ReadonlyMap<string, Asked>,
): Promise<ReadonlySet<string>> {
  const responses = await askAll([...clients.values()]);
  const leader = responses
    .filter(({ status }) => status.node.role === "leader")
    .toSorted((a, b) => b.status.node.term - a.status.node.term)[0];
  if (leader === undefined) {
    throw new MembersError("NO_LEADER", "no node reports being the leader");
  }
  assertSameCluster(cluster, leader.status.clusterId);
  assertMajority(
    leader.status,
    responses.map(({ status }) => status),
  );
  const after = await leader.client.cluster({ linearizable: true, timeoutMs: ASK_TIMEOUT_MS });
  assertStillLeads(leader.status, after);
  return new Set(leader.status.members.map(({ name }) => name));
}

async function askAll(clients: readonly Asked[]): Promise<readonly Response[]> {
  const asked = clients.map(async (client) => ({
    client,
    status: await client.cluster({ timeoutMs: ASK_TIMEOUT_MS }),
  }));
  const settled = await Promise.allSettled(asked);
  return settled.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
}

function assertMajority(leader: ClusterStatus, responses: readonly ClusterStatus[]): void {
  const voters = new Set(leader.members.filter(({ role }) => role === "voter").map(({ id }) => id));
  const agreeing = responses.filter(
    ({ clusterId, node, members }) =>
      clusterId === leader.clusterId &&
      voters.has(node.id) &&
      listed(members) === listed(leader.members),
  );
  const needed = Math.floor(voters.size / 2) + 1;
  if (agreeing.length >= needed) return;
  const count = `${agreeing.length} of ${voters.size} voters`;
  throw new MembersError("UNPROVEN", `${count} confirm the members, needed ${needed}`);
}

function assertStillLeads(before: ClusterStatus, after: ClusterStatus): void {
  const { role, term } = after.node;
  const isSame = role === "leader" && term === before.node.term && after.node.id === before.node.id;
  if (isSame && listed(after.members) === listed(before.members)) return;
  throw new MembersError("UNPROVEN", "the leader or the members changed during the check");
}

function listed(members: ClusterStatus["members"]): string {
  return members
    .map(({ id, name, role }) => `${id} ${name} ${role}`)
    .toSorted()
    .join(",");
}
