/** Reports and refreshes the whole store's usage under the prefixes that have quotas. */
import type { NodeService, UsageMeter } from "../../replica/index.ts";
import type { Shards, UsageRefresh } from "../../shards/index.ts";
import { LocalReplica } from "../replica/local-replica.ts";
import type { TaskQueue } from "./scheduler.ts";

export interface StoreUsage extends UsageMeter {
  /** Whether `usage` includes each write through this node as soon as the write completes. */
  readonly isLive: boolean;
  /**
   * Makes `usage` include all writes that were acknowledged before the call, through any node.
   * @throws ReplicaError as `ReplicaPort.propose`
   */
  refresh(request: UsageRefresh): Promise<void>;
}

/** @param shards returns access to the shards, or null if this node doesn't route requests */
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
