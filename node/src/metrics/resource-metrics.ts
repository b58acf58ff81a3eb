/** Metrics that tell why requests are slow. */
import { bytes, items, type PulledMetric, seconds, single } from "./definition.ts";

export const resourceMetrics: readonly PulledMetric[] = [
  items(
    "kvcluster_slow_requests_total",
    "Requests that took longer than monitoring.slowRequestMs, without streams and admin requests.",
    ({ slowRequests }) => single(slowRequests),
  ),
  seconds(
    "kvcluster_event_loop_stall_max_seconds",
    "Longest delay of the event loop in the last one to two minutes. A scrape doesn't reset it.",
    ({ loopStallMs }) => single(loopStallMs / 1000),
  ),
  seconds(
    "kvcluster_cpu_wait_seconds_total",
    "Time for which the main thread had work, but got no processor. Only on Linux.",
    ({ runQueueMs }) => single(Number.isNaN(runQueueMs) ? null : runQueueMs / 1000),
  ),
  seconds(
    "kvcluster_rocksdb_write_stall_seconds_total",
    "Time for which RocksDB held back writes, because its flushes or compactions were behind.",
    ({ engine }) => single(engine && engine.stalledMs / 1000),
  ),
  bytes(
    "kvcluster_rocksdb_compaction_debt_bytes",
    "Bytes that RocksDB's compactions have yet to rewrite.",
    ({ engine }) => single(engine?.compactionDebtBytes),
  ),
  items(
    "kvcluster_rocksdb_cache_hits_total",
    "Blocks that reads found in RocksDB's cache. Only with the native add-on.",
    ({ engine }) => single(engine?.cache?.hits),
  ),
  items(
    "kvcluster_rocksdb_cache_misses_total",
    "Blocks that reads took from RocksDB's files. Only with the native add-on.",
    ({ engine }) => single(engine?.cache?.misses),
  ),
];
