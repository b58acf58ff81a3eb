/** Decides whether requests are traced. The OpenTelemetry SDK is only loaded if they are. */
import type { Logger } from "pino";
import type { Config } from "../../config/index.ts";
import type { Tracing } from "./provider.ts";

/** Reports whether the variables of OpenTelemetry's SDK configuration ask for traces over OTLP. */
export function wantsTraces(env: NodeJS.ProcessEnv): boolean {
  if (env["OTEL_SDK_DISABLED"]?.toLowerCase() === "true") return false;
  const exporters = env["OTEL_TRACES_EXPORTER"];
  if (exporters) return exporters.split(",").some((name) => name.trim().toLowerCase() === "otlp");
  return Boolean(env["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"] || env["OTEL_EXPORTER_OTLP_ENDPOINT"]);
}

/** Returns null if tracing is off. Invalid variables turn it off, as they must not stop a node. */
export async function openTracing(config: Config, log: Logger): Promise<Tracing | null> {
  if (!wantsTraces(process.env)) return null;
  const { startTracing } = await import("./provider.ts");
  return await startTracing(config, log).catch((error: unknown) => {
    log.error({ err: error }, "traces are off: check the OTEL_* variables");
    return null;
  });
}
