/** Plans how shard 0's KVCluster (the parent) manages the other shards of its store. */
import type { KubeAction, StoreAction } from "../action.ts";
import type { Finding } from "../status/condition.ts";
import type { ProgressingReason } from "../status/reasons.ts";
import { type Parent, planShardChildren } from "./children.ts";
import { findShardProgress } from "./conditions.ts";
import { planMap } from "./map.ts";

export interface ShardsPlan {
  readonly actions: readonly KubeAction[];
  /** At most one request to change the shard map. It waits while shard 0 has other work. */
  readonly requests: readonly StoreAction[];
  /** What the shards other than 0 are still working on, or null if all match their spec. */
  readonly progress: Finding<ProgressingReason> | null;
}

export function planShards(parent: Parent): ShardsPlan {
  const { replicas } = parent.facts.cluster.spec;
  const actions = planShardChildren(parent);
  const request = replicas === 0 ? null : planMap(parent);
  if (request !== null) {
    const progress = { status: "True", reason: "Resharding", message: request.why } as const;
    return { actions, requests: [request], progress };
  }
  const progress = findShardProgress(parent.sharding, replicas);
  const written = actions.find((action) => action.type === "writeShard");
  if (written === undefined || progress?.status === "True") {
    return { actions, requests: [], progress };
  }
  const message = `updating ${written.object.metadata.name}`;
  return { actions, requests: [], progress: { status: "True", reason: "UpdatingShards", message } };
}
