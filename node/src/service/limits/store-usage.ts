/** What the whole store holds under the prefixes with quotas, and how to bring that up to date. */
import type { NodeService, UsageMeter } from "../../replica/index.ts";
import type { Shards, UsageRefresh } from "../../shards/index.ts";

export interface StoreUsage extends UsageMeter {
  /** Whether `usage` includes a write of this node as soon as that has a result. */
  readonly isLive: boolean;
  /**
   * Makes `usage` include all writes that were acknowledged before the call, through any node.
   * @throws ReplicaError as `ReplicaPort.propose`
   */
  refresh(request: UsageRefresh): Promise<void>;
}

/** @param shards returns null if this node doesn't route */
export function storeUsageOf(
  meter: UsageMeter,
  node: NodeService,
  shards: () => Shards | null,
): StoreUsage {
  return {
    countUsage: (prefixes) => meter.countUsage(prefixes),
    get usage() {
      return meter.usage;
    },
    get isLive() {
      return shards() === null;
    },
    refresh: async (request) => {
      const { flushes, deadlineMs } = request;
      const router = shards();
      if (router !== null) await router.refreshUsage(request);
      else if (!flushes) await node.replica()?.readBarrier(deadlineMs);
      else await node.replica()?.propose({ type: "reject", code: "CONFLICT" }, deadlineMs);
    },
  };
}
