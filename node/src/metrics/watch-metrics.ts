/** What the metrics tell of the watches of this node. */
import { items, type PulledMetric, single } from "./definition.ts";

export const watchMetrics: readonly PulledMetric[] = [
  items(
    "kvcluster_watches",
    "Watches that are open. Further ones are rejected at limits.watchesMax.",
    ({ watches }) => single(watches.open),
  ),
  items(
    "kvcluster_watch_changes_total",
    "Events sent to watches, counted once for each watch.",
    ({ watches }) => single(watches.changesSent),
  ),
];
