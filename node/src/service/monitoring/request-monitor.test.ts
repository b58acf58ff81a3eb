import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../../tests/simulation/random.test-kit.ts";
import { Stage } from "../../replica/index.ts";
import { realRuntime } from "../../runtime/index.ts";
import type { Identity } from "../authorization.ts";
import { prefixesOf } from "./key-groups.ts";
import { PERIOD_MS } from "./load-tracker.ts";
import { RequestMonitor } from "./request-monitor.ts";
import { noUsage } from "./request-record.ts";
import { SLOW_LINES_MAX } from "./slow-log.ts";
import { ROWS_MAX, UsageTable } from "./usage-table.ts";

const ALL = { tenant: null, isRelative: false };
const shop = { subject: "shop", issuer: "" };

function setUp(keysInLogs: "hidden" | "shown" = "hidden") {
  const random = new Random(83);
  const clock = { nowMs: 60_000 };
  const lines: Record<string, unknown>[] = [];
  const keep = (fields: object) => lines.push({ ...fields });
  const monitor = new RequestMonitor({
    runtime: { ...realRuntime, monotonicMs: () => clock.nowMs, random: () => random.between(0, 1) },
    log: { level: "info", isLevelEnabled: () => false, debug: keep, info: keep, warn: keep },
    config: { monitoring: { slowRequestMs: 100, keysInLogs } } as never,
    authorizer: { tenantOf: ({ namespace }: Identity) => namespace ?? null },
  });
  const open = (identity: Identity, key: string, { ms = 1, stage = Stage.log as Stage } = {}) => {
    const record = monitor.open({ name: "put", peer: {} }, "write", clock.nowMs - ms);
    record.identity = identity;
    record.permissions = [{ verb: "write", ranges: [{ start: Buffer.from(key), end: null }] }];
    record.stage = stage;
    record.enter(Stage.sending, clock.nowMs);
    return record;
  };
  const send = (...request: Parameters<typeof open>) => monitor.finish(open(...request));
  return { monitor, clock, lines, open, send };
}

test("keys are grouped by their first directories, and Kubernetes' by kind and namespace", () => {
  const expected = {
    plain: [""],
    "a/b/c/d/e": ["a/", "a/b/", "a/b/c/"],
    "/registry/minions/node-1": ["/registry/minions/"],
    "/t/registry/pods/shop/web": ["/t/registry/pods/", "/t/registry/pods/shop/"],
    "/registry/services/specs/a/b": ["/registry/services/specs/", "/registry/services/specs/a/"],
    "/registry/acme.io/tools/a/b": ["/registry/acme.io/tools/", "/registry/acme.io/tools/a/"],
  };
  for (const [key, prefixes] of Object.entries(expected))
    assert.deepEqual(prefixesOf(key), prefixes);
});

test("sampling finds a hot key among 200,000 others, and counts clients exactly", () => {
  const { monitor, send } = setUp();
  for (let at = 0; at < 250_000; at += 1) send(shop, at % 5 === 0 ? "hot" : `cold/${at}`);
  const { clients, keys } = monitor.read(ALL);
  assert.equal(clients[0]?.requests, 250_000);
  assert.equal(keys[0]?.key, "hot");
  assert.ok(Math.abs((keys[0]?.requests ?? 0) / 50_000 - 1) < 0.2, `${keys[0]?.requests}`);
});

test("a usage table stays bounded, and a flood doesn't displace another tenant's rows", () => {
  const table = new UsageTable();
  table.insert("own", { tenant: "quiet/", usage: { ...noUsage(), requests: 1 } });
  for (let at = 0; at < 10 * ROWS_MAX; at += 1)
    table.insert(`${at}`, { tenant: "busy/", usage: { ...noUsage(), requests: 100 } });
  assert.ok(table.size <= ROWS_MAX && table.get("own") !== undefined);
});

test("a tenant sees its own keys without its namespace, even if another has its subject", () => {
  const { monitor, send } = setUp();
  for (const name of ["red", "blue"])
    send({ ...shop, namespace: `${name}/` }, `${name}/${name}-key`, { ms: 500 });
  const report = monitor.read({ tenant: "red/", isRelative: true });
  assert.deepEqual(
    [...report.keys, ...report.slow].map(({ key }) => key),
    ["red-key", "red-key"],
  );
  assert.equal(report.total.requests, 1);
  assert.doesNotMatch(JSON.stringify(report), /blue|red\/|delays/);
});

test("a long request is counted while it runs, only once, and is forgotten after two periods", () => {
  const { monitor, clock, open } = setUp();
  const record = open(shop, "a");
  record.bytes = 1e6;
  monitor.progress(record);
  assert.equal(monitor.read(ALL).total.bytes, 1e6);
  record.bytes += 5;
  monitor.finish(record);
  assert.partialDeepStrictEqual(monitor.read(ALL).total, { requests: 1, bytes: 1e6 + 5 });
  for (const expected of [1, 0]) {
    clock.nowMs += PERIOD_MS;
    monitor.tick();
    assert.equal(monitor.read(ALL).clients.length, expected);
  }
});

test("the log of slow requests is limited for each client and in total", () => {
  const { lines, send } = setUp();
  for (let at = 0; at < 1000; at += 1) send(shop, "a", { ms: 200 });
  for (let at = 0; at < 1000; at += 1) send({ ...shop, subject: `c${at}` }, "a", { ms: 200 });
  assert.equal(lines.length, SLOW_LINES_MAX);
  assert.partialDeepStrictEqual(lines[1], { subject: "c0", suppressed: 999, stages: { log: 200 } });
});

test("the log names a key only if the setting allows it", () => {
  for (const setting of ["hidden", "shown"] as const) {
    const { lines, send } = setUp(setting);
    send(shop, "secret", { ms: 200 });
    assert.equal(JSON.stringify(lines).includes("secret"), setting === "shown");
  }
});

test("a client that reads slowly doesn't make the store look slow", () => {
  const { monitor, send } = setUp();
  send(shop, "a", { ms: 8000, stage: Stage.sending });
  assert.equal(monitor.read(ALL).delays?.seconds, 0);
  send(shop, "a", { ms: 8000 });
  assert.equal(monitor.read(ALL).delays?.seconds, 8);
});
