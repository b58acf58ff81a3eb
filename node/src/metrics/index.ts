/** A node's Prometheus metrics, and the server for them and the health checks. */

export type { MetricDoc } from "./definition.ts";
export { EVENT_LOOP_SAMPLE_MS } from "./event-loop.ts";
export { Metrics, type MetricsSources, metricGroups, type Work } from "./metrics.ts";
export { type MetricsServer, startMetricsServer } from "./metrics-server.ts";
