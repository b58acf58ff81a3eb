/**
 * Turns the record of a finished request into a server span, with a child for each stage. The
 * request's path therefore has no tracing code. Attributes follow OpenTelemetry's conventions.
 */
import { errorInfo, isErrorCode } from "@kvcluster/protocol";
import {
  type Attributes,
  defaultTextMapGetter,
  ROOT_CONTEXT,
  SpanKind,
  SpanStatusCode,
  type Tracer,
  trace,
} from "@opentelemetry/api";
import { millisToHrTime, W3CTraceContextPropagator } from "@opentelemetry/core";
import { namesOf, nameToJson, type RequestRecord, STAGE_NAMES } from "../../service/index.ts";

const propagator = new W3CTraceContextPropagator();

function attributesOf(record: RequestRecord): Attributes {
  const { source, identity, stagesMs } = record;
  const [method = "", route] = source.name.split(" ");
  const stages = STAGE_NAMES.map((name, at) => [`kvcluster.stage.${name}_ms`, stagesMs[at]]);
  return {
    ...(route === undefined
      ? { "rpc.system.name": "grpc", "rpc.method": method.slice(1) }
      : { "http.request.method": method, "http.route": route }),
    "client.address": source.peer.remoteAddress,
    "enduser.id": identity?.subject,
    "kvcluster.request_id": source.requestId,
    "kvcluster.kind": record.kind,
    "kvcluster.code": record.code,
    "kvcluster.bytes": record.bytes,
    "kvcluster.rows": record.rows,
    ...(record.timeline && Object.fromEntries(stages.filter(([, ms]) => ms))),
  };
}

function keysOf({ permissions }: RequestRecord): string[] {
  return [...namesOf(permissions, 0).keys()].flatMap((name) => Object.values(nameToJson("", name)));
}

export function traceRequest(tracer: Tracer, record: RequestRecord, showsKeys: boolean): void {
  const { source, code } = record;
  // An instrumented HTTP library adds a second header, for its own span.
  const traceparent = source.traceHeader?.("traceparent")?.split(", ").at(-1);
  // The operator and the console poll all the time, so such requests start no traces.
  if (traceparent === undefined && record.kind === "admin") return;
  const carrier = { traceparent, tracestate: source.traceHeader?.("tracestate") };
  const caller = propagator.extract(ROOT_CONTEXT, carrier, defaultTextMapGetter);
  // `Date.now` has only whole milliseconds, so use it only if the system's clock was set.
  const measuredMs = Date.now() - performance.now();
  const { timeOrigin } = performance;
  const originMs = Math.abs(measuredMs - timeOrigin) < 2 ? timeOrigin : measuredMs;
  const timeOf = (monotonicMs: number) => millisToHrTime(originMs + monotonicMs);
  const options = { kind: SpanKind.SERVER, startTime: timeOf(record.startedAtMs) };
  const span = tracer.startSpan(source.name.replace(/^\//, ""), options, caller);
  if (!span.isRecording()) return;
  span.setAttributes(attributesOf(record));
  if (showsKeys) span.setAttribute("kvcluster.keys", keysOf(record));
  if (isErrorCode(code) && errorInfo(code).status >= 500)
    span.setAttribute("error.type", code).setStatus({ code: SpanStatusCode.ERROR });
  span.end(timeOf(record.enteredAtMs));
  const parent = trace.setSpan(caller, span);
  for (const { stage, fromMs, toMs } of record.timeline ?? [])
    tracer.startSpan(STAGE_NAMES[stage], { startTime: timeOf(fromMs) }, parent).end(timeOf(toMs));
}
