/**
 * Sets up the OpenTelemetry SDK from the standard variables. The exporters read their own. The
 * trace SDK leaves the others to `@opentelemetry/sdk-node`, which would load every other signal.
 */
import { setTimeout } from "node:timers/promises";
import { DiagLogLevel, diag } from "@opentelemetry/api";
import { getNumberFromEnv, getStringFromEnv, setGlobalErrorHandler } from "@opentelemetry/core";
import { detectResources, envDetector, resourceFromAttributes } from "@opentelemetry/resources";
import {
  BatchSpanProcessor,
  ParentBasedSampler,
  type Sampler,
  type SpanExporter,
  TraceIdRatioBasedSampler,
  TracerProvider,
} from "@opentelemetry/sdk-trace";
import type { Logger } from "pino";
import type { Config } from "../../config/index.ts";
import { LineLimit, type RequestRecord } from "../../service/index.ts";
import { version } from "../version.ts";
import { traceRequest } from "./spans.ts";

export interface Tracing {
  /** Exports a finished request, if the sampler picks it. */
  trace(record: RequestRecord): void;
  /** Sends the queued spans. It doesn't wait long for a receiver that is down. */
  close(): Promise<void>;
}

const CLOSE_MS = 1000;

async function createExporter(protocol: string): Promise<SpanExporter> {
  switch (protocol) {
    case "grpc":
      return new (await import("@opentelemetry/exporter-trace-otlp-grpc")).OTLPTraceExporter();
    case "http/json":
      return new (await import("@opentelemetry/exporter-trace-otlp-http")).OTLPTraceExporter();
    case "http/protobuf":
      return new (await import("@opentelemetry/exporter-trace-otlp-proto")).OTLPTraceExporter();
    default:
      throw new Error(`the protocol ${protocol} is none of grpc, http/json and http/protobuf`);
  }
}

function createSampler(name: string): Sampler {
  const rootName = name.replace(/^parentbased_/, "");
  const ratio = new Map([
    ["always_on", 1],
    ["always_off", 0],
    ["traceidratio", getNumberFromEnv("OTEL_TRACES_SAMPLER_ARG") ?? 1],
  ]).get(rootName);
  if (ratio === undefined) throw new Error(`the sampler ${name} isn't supported`);
  const root = new TraceIdRatioBasedSampler(ratio);
  return rootName === name ? root : new ParentBasedSampler({ root });
}

/** Logs the SDK's problems, such as a receiver that is down, which it otherwise hides. */
function logProblems(log: Logger): void {
  const lines = new LineLimit(1);
  const warn = (problem: string): void => {
    const suppressed = lines.admit(performance.now());
    if (suppressed !== null) log.warn({ problem, suppressed }, "couldn't export all traces");
  };
  diag.setLogger({ error: warn, warn, info: warn, debug: warn, verbose: warn }, DiagLogLevel.WARN);
  setGlobalErrorHandler((error) =>
    warn(typeof error === "string" ? error : `${error.message || error.code}`),
  );
}

/** @throws Error if a variable is invalid */
export async function startTracing(config: Config, log: Logger): Promise<Tracing> {
  logProblems(log);
  const protocol =
    getStringFromEnv("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL") ??
    getStringFromEnv("OTEL_EXPORTER_OTLP_PROTOCOL") ??
    "http/protobuf";
  const sampler = getStringFromEnv("OTEL_TRACES_SAMPLER")?.toLowerCase() ?? "parentbased_always_on";
  const resource = resourceFromAttributes({
    "service.name": "kvcluster",
    "service.version": version,
    "service.instance.id": config.name,
  });
  const processor = new BatchSpanProcessor({
    exporter: await createExporter(protocol.toLowerCase()),
    scheduledDelayMillis: getNumberFromEnv("OTEL_BSP_SCHEDULE_DELAY") ?? 5000,
    exportTimeoutMillis: getNumberFromEnv("OTEL_BSP_EXPORT_TIMEOUT") ?? 30_000,
    maxQueueSize: getNumberFromEnv("OTEL_BSP_MAX_QUEUE_SIZE") ?? 2048,
    maxExportBatchSize: getNumberFromEnv("OTEL_BSP_MAX_EXPORT_BATCH_SIZE") ?? 512,
  });
  const provider = new TracerProvider({
    resource: resource.merge(detectResources({ detectors: [envDetector] })),
    sampler: createSampler(sampler),
    spanProcessors: [processor],
  });
  const tracer = provider.getTracer("kvcluster", version);
  const showsKeys = config.monitoring.keysInTraces === "shown";
  log.info({ protocol, sampler }, "exporting traces");
  return {
    trace: (record) => traceRequest(tracer, record, showsKeys),
    close: () => {
      const sent = provider.shutdown().catch((error: unknown) => diag.warn(String(error)));
      return Promise.race([sent, setTimeout(CLOSE_MS, undefined, { ref: false })]);
    },
  };
}
