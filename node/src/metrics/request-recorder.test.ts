import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createRequestRecorder,
  REQUEST_CODES_MAX,
  REQUEST_ROUTES_MAX,
} from "./request-recorder.ts";

const request = { kind: "list", code: "OK", durationMs: 1 } as const;

test("requests are counted by method, route and code", () => {
  const recorder = createRequestRecorder();
  recorder.finished("GET", "/v1/kv", request);
  recorder.finished("GET", "/v1/kv", request);
  recorder.finished("GET", "/v1/kv", { ...request, code: "FORBIDDEN" });
  recorder.finished("DELETE", "/v1/kv", request);
  assert.deepEqual(recorder.readCounts(), [
    { labels: { method: "GET", route: "/v1/kv", code: "OK" }, value: 2 },
    { labels: { method: "GET", route: "/v1/kv", code: "FORBIDDEN" }, value: 1 },
    { labels: { method: "DELETE", route: "/v1/kv", code: "OK" }, value: 1 },
  ]);
  assert.match(recorder.renderDurations(), /_count\{method="GET",route="\/v1\/kv"\} 3/);
});

test("unknown HTTP methods share one label value", () => {
  const recorder = createRequestRecorder();
  for (let i = 0; i < 1000; i += 1) recorder.finished(`M${i}`, "/v1/kv", request);
  assert.deepEqual(recorder.readCounts(), [
    { labels: { method: "other", route: "/v1/kv", code: "OK" }, value: 1000 },
  ]);
});

test("requests beyond the limits on routes and codes are counted under a catch-all label", () => {
  const recorder = createRequestRecorder();
  for (let i = 0; i < REQUEST_ROUTES_MAX * 3; i += 1) {
    recorder.finished("GET", `/r${i}`, request);
    recorder.finished("GET", "/v1/kv", { ...request, code: `C${i}` });
  }
  const counts = recorder.readCounts();
  const total = counts.reduce((sum, { value }) => sum + value, 0);
  assert.equal(total, REQUEST_ROUTES_MAX * 6);
  const routes = new Set(counts.map(({ labels }) => labels["route"]));
  const codes = new Set(counts.map(({ labels }) => labels["code"]));
  assert.ok(
    routes.size <= REQUEST_ROUTES_MAX + 1 && routes.has("unknown"),
    `${routes.size} routes`,
  );
  assert.ok(codes.size <= REQUEST_CODES_MAX + 2 && codes.has("other"), `${codes.size} codes`);
});
