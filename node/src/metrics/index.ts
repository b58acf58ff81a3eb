// Exports of the metrics: what the API and the composition root may use.

export type { MetricDoc } from "./definition.ts";
export { createMetrics, type Metrics, metricGroups } from "./metrics.ts";
export { type MetricsServer, startMetricsServer } from "./metrics-server.ts";
