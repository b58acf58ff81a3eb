/** Metrics of the memory budget for requests, by kind of use. */
import type { MemoryUsage } from "../service/index.ts";
import { bytes, labelled, type PulledMetric } from "./definition.ts";

function byKind(name: string, help: string, read: (usage: MemoryUsage) => number): PulledMetric {
  const metric = bytes(name, help, ({ memory }) =>
    memory.map((usage) => ({ labels: { kind: usage.kind }, value: read(usage) })),
  );
  return labelled(["kind"], metric);
}

export const memoryMetrics: readonly PulledMetric[] = [
  byKind(
    "kvcluster_memory_budget_used_bytes",
    "Part of limits.memoryBudgetBytes that is in use, by kind: upload, response, stream, watch, " +
      "transaction and page. Kinds that begin with anonymous_ are of unauthenticated clients.",
    (usage) => usage.bytes,
  ),
  byKind(
    "kvcluster_memory_budget_guaranteed_bytes",
    "Part of the memory budget that a kind can use whatever the other kinds use.",
    (usage) => usage.guaranteedBytes,
  ),
  byKind(
    "kvcluster_memory_budget_max_bytes",
    "Part of the memory budget that a kind can use if no other kind exceeds its guarantee.",
    (usage) => usage.bytesMax,
  ),
];
