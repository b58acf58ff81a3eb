/** Exports of the process's loops: queue, controller, metrics, health, settings. */
export { Controller } from "./controller.ts";
export { HealthServer } from "./health-server.ts";
export { metricTable, type OperatorMetricDoc, OperatorMetrics } from "./metrics.ts";
export { type OperatorSettings, readSettings, SettingsError, settingsTable } from "./settings.ts";
export { WorkQueue } from "./work-queue.ts";
