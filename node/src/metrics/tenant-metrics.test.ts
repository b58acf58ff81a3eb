import assert from "node:assert/strict";
import { test } from "node:test";
import { makeSources } from "../../testing/metrics/metrics.ts";
import { takeSnapshot } from "./metrics.ts";
import { TENANT_SERIES_MAX, tenantMetrics } from "./tenant-metrics.ts";

test("tenants beyond the limit share one series of each metric", () => {
  const usage = { prefix: "", keys: 1, bytes: 1, requests: 1, watches: 1, rejections: 1 };
  const length = TENANT_SERIES_MAX + 7;
  const tenants = Array.from({ length }, (_, at) => ({ ...usage, name: `t${at}` }));
  for (const { read } of tenantMetrics) {
    const samples = read({ ...takeSnapshot(makeSources(null)), tenants });
    assert.equal(samples.length, TENANT_SERIES_MAX + 1);
    assert.deepEqual(samples.at(-1), { labels: { tenant: "" }, value: 7 });
  }
});
