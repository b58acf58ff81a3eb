/** Reports and refreshes the whole store's usage under the prefixes that have quotas. */
import type { NodeService, UsageMeter } from "../../replica/index.ts";
import type { Shards, UsageRefresh } from "../../shards/index.ts";
import { LocalReplica } from "../replica/local-replica.ts";
import type { TaskQueue } from "./scheduler.ts";

export interface StoreUsage extends UsageMeter {
  /** Whether the reported quota usage includes this node's writes as soon as they complete. */
  readonly isLive: boolean;
  /**
   * Refreshes the measured storage usage, to include all writes that any node has acknowledged.
   * @throws ReplicaError with the same codes as a proposal
   */
  refresh(request: UsageRefresh): Promise<void>;
}

/** Builds the store-wide usage source for quotas. `shards` returns null on an unsharded node. */
export function storeUsageOf(
  meter: UsageMeter,
  node: NodeService,
  { shards, tasks }: { readonly shards: () => Shards | null; readonly tasks: TaskQueue },
): StoreUsage {
  const writer = (): LocalReplica | null => {
    const [driver, guard] = [node.replica(), node.writeGuard?.(null)];
    return driver && new LocalReplica(driver, tasks, { access: "write", guard });
  };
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
      else await writer()?.propose({ type: "reject", code: "CONFLICT" }, deadlineMs);
    },
  };
}
