/** Reads counters of syncs, applies and messages, which show how well the nodes batch requests. */
import { NODES } from "./kvcluster-system.ts";

const METRICS_PORT_BASE = 28_000;

const counted: ReadonlyMap<string, string> = new Map([
  ["kvcluster_log_sync_duration_seconds_count", "log syncs"],
  ["kvcluster_apply_duration_seconds_count", "applies"],
  ["kvcluster_peer_sent_messages_total", "messages to peers"],
]);

/** Returns each counter's total since the nodes started, summed over all nodes. */
export async function batchCounts(): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  for (const id of NODES) {
    const response = await fetch(`http://127.0.0.1:${METRICS_PORT_BASE + id}/metrics`);
    for (const line of (await response.text()).split("\n")) {
      const [series = "", value] = line.split(" ");
      const name = counted.get(series.replace(/\{.*/, ""));
      if (name !== undefined) counts.set(name, (counts.get(name) ?? 0) + Number(value));
    }
  }
  return counts;
}
