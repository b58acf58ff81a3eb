/** Converts members between Raft's form and the API's, and finds them by ID or name. Pure. */
import type { ClusterMember, ClusterStatus, MemberInfo } from "@kvcluster/protocol";
import { type Member, type RaftStatus, toIncarnation, toNodeId } from "../../raft/index.ts";
import type { Identity as NodeIdentity } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import type { AdminPort, ReplicaAdmin } from "./port.ts";

/** Lists all members. On the leader, it includes their replication progress and health. */
function listMembers(raft: RaftStatus): readonly ClusterMember[] {
  return raft.configuration.members.map((member) => {
    // Return the member's whole record, because a joining node builds its configuration from it.
    const info: MemberInfo = member;
    if (raft.role !== "leader") return info;
    if (member.id === raft.id) return { ...info, matchIndex: raft.persistedIndex, healthy: true };
    const progress = raft.progress.find(({ id }) => id === member.id);
    if (progress === undefined) return { ...info, healthy: false };
    return { ...info, matchIndex: progress.matchIndex, healthy: progress.recentActive };
  });
}

/** @throws ApiError NOT_BOOTSTRAPPED if it has none yet */
export function identityOf(node: AdminPort): NodeIdentity {
  const identity = node.identity();
  if (identity === null) throw new ApiError("NOT_BOOTSTRAPPED", "this node has no identity yet");
  return identity;
}

/** The leader as this node knows it. */
export function leaderOf(raft: RaftStatus): { readonly id: number; readonly name: string } | null {
  const leader = raft.configuration.members.find(({ id }) => id === raft.leader);
  return leader === undefined ? null : { id: leader.id, name: leader.name };
}

/** Builds the response of `GET /v1/cluster`. */
export function clusterStatus(identity: NodeIdentity, replica: ReplicaAdmin): ClusterStatus {
  const { raft, state } = replica.status();
  return {
    clusterId: identity.clusterId,
    node: {
      id: identity.nodeId,
      name: identity.name,
      role: raft.role,
      term: raft.term,
      appliedIndex: state.appliedIndex,
      commitIndex: raft.commitIndex,
      lastTerm: raft.lastTerm,
      lastIndex: raft.lastIndex,
      revision: state.revision,
      lineage: replica.lineage(),
    },
    leader: leaderOf(raft),
    members: listMembers(raft),
  };
}

/**
 * The member with this id or name.
 * @throws ApiError MEMBER_NOT_FOUND, or CHANGE_REJECTED when a name is the id of another member
 */
export function findMember(raft: RaftStatus, idOrName: string): Member {
  const [found, other] = raft.configuration.members.filter(
    ({ id, name }) => String(id) === idOrName || name === idOrName,
  );
  const shown = JSON.stringify(idOrName);
  if (found === undefined) {
    throw new ApiError("MEMBER_NOT_FOUND", `the cluster has no member ${shown}`);
  }
  if (other === undefined) return found;
  const both = [found, other].map(({ id, name }) => `${name} with the id ${id}`);
  throw new ApiError("CHANGE_REJECTED", `${shown} could be ${both.join(" or ")}`);
}

function parsesAsBaseUrl(text: string): boolean {
  // Accept only `http(s)://host[:port]`. URL parsers treat a backslash as a slash.
  if (!/^https?:\/\/[^/\\?#@\s]+$/.test(text)) return false;
  return URL.canParse(text);
}

/** @throws ApiError INVALID_BODY */
export function checkAddresses(addresses: {
  readonly peerAddress: string;
  readonly clientAddress: string;
}): void {
  const { peerAddress, clientAddress } = addresses;
  const port = /^(?:\[[0-9a-fA-F:.]+\]|[A-Za-z0-9._-]+):(\d{1,5})$/.exec(peerAddress)?.[1];
  if (port === undefined || Number(port) === 0 || Number(port) > 65_535) {
    throw new ApiError("INVALID_BODY", "/peerAddress must be host:port");
  }
  if (!parsesAsBaseUrl(clientAddress)) {
    throw new ApiError(
      "INVALID_BODY",
      "/clientAddress must be a base URL such as http://host:5000",
    );
  }
}

/** @throws ApiError INVALID_BODY */
export function readMember(info: MemberInfo): Member {
  checkAddresses(info);
  return { ...info, id: toNodeId(info.id), incarnation: toIncarnation(info.incarnation) };
}
