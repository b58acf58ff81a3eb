/** Exports of the process's loops: queue, controller, metrics, health, settings. */
export { Controller, type Log } from "./controller.ts";
export { HealthServer, type HealthSources } from "./health-server.ts";
export {
  type KubeResponse,
  metricTable,
  type OperatorMetricDoc,
  OperatorMetrics,
} from "./metrics.ts";
export { type OperatorSettings, readSettings, SettingsError, settingsTable } from "./settings.ts";
export { WorkQueue } from "./work-queue.ts";
