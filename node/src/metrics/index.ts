/** A node's Prometheus metrics, and the server for them and the health checks. */

export type { MetricDoc } from "./definition.ts";
export { createMetrics, type Metrics, metricGroups } from "./metrics.ts";
export { type MetricsServer, startMetricsServer } from "./metrics-server.ts";
