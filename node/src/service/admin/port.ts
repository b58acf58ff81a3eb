/**
 * The port through which administrators inspect and manage this node and its Raft group. It always
 * refers to the local process, so status calls are synchronous. It can't read or write single keys:
 * that takes a `ReplicaPort` (replica/data-port.ts).
 */
import type { NodeService, ReplicaService } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";

/** Status, membership and leadership of the local replica. */
export type ReplicaAdmin = Pick<
  ReplicaService,
  "status" | "lineage" | "storageStats" | "stalenessMs" | "readBarrier" | "admin"
>;

/** The admin interface of this node, in any phase. `NodeService` documents the methods. */
export interface AdminPort extends Omit<NodeService, "replica" | "writeGuard" | "applied"> {
  /** Returns the replica, or null if the node is blank, starting, incompatible or damaged. */
  replica(): ReplicaAdmin | null;
}

/**
 * Returns the given replica, or throws if the node is in a phase in which it can't serve requests.
 *
 * @param replica what `node.replica()` returned
 * @throws ApiError NOT_BOOTSTRAPPED, STARTING, REMOVED, CORRUPT, NEWER_VERSION, ROLLED_BACK
 */
export function requireServing<R>(node: AdminPort, replica: R | null): R {
  switch (node.phase()) {
    case "blank":
      throw new ApiError("NOT_BOOTSTRAPPED", "this node has no identity yet");
    case "starting":
      throw new ApiError("STARTING", node.dataError() ?? "this node is recovering its data");
    case "removed":
      throw new ApiError("REMOVED", "this node was removed from its cluster");
    case "corrupt":
      throw new ApiError(
        "CORRUPT",
        node.dataError() ?? "this replica is corrupt and serves nothing",
      );
    case "incompatible":
      throw new ApiError("NEWER_VERSION", node.dataError() ?? "");
    case "rolledBack":
      throw new ApiError("ROLLED_BACK", node.dataError() ?? "this node has lost committed writes");
    case "serving":
    case "draining":
      if (replica === null) throw new ApiError("STARTING", "this node is not serving yet");
      return replica;
  }
}
