/** Reports and refreshes the whole store's usage under the prefixes that have quotas. */
import type { UsageMeter } from "../../replica/index.ts";
import type { UsageRefresh } from "../../shards/index.ts";
import type { Gate, ShardAccess } from "../gate.ts";

export interface StoreUsage extends UsageMeter {
  /** Whether the reported quota usage includes this node's writes as soon as they complete. */
  readonly isLive: boolean;
  /**
   * Refreshes the measured storage usage, to include all writes that any node has acknowledged.
   * @throws ReplicaError with the same codes as a proposal
   */
  refresh(request: UsageRefresh): Promise<void>;
}

/** Builds the store-wide usage source for quotas. */
export function storeUsageOf(meter: UsageMeter, gate: Gate, shards?: ShardAccess): StoreUsage {
  return {
    countUsage: (prefixes) => meter.countUsage(prefixes),
    get usage() {
      return meter.usage;
    },
    get isLive() {
      return !shards?.current();
    },
    refresh: async (request) => {
      const { flushes, deadline } = request;
      const router = shards?.current();
      if (router) await router.refreshUsage(request);
      else if (!flushes) await gate.replicaForNode().readBarrier(deadline);
      else await gate.replicaForNode().propose({ type: "reject", code: "CONFLICT" }, deadline);
    },
  };
}
