/** Load reports, traces, profiles and the log level, across the members of two shards. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import * as http2 from "node:http2";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { context, propagation, ROOT_CONTEXT, trace } from "@opentelemetry/api";
import { W3CTraceContextPropagator } from "@opentelemetry/core";
import { kv } from "../../../cli/testing/cli.ts";
import { putOf } from "../../../node/testing/api/grpc/requests.ts";
import { GrpcClient } from "../etcd/grpc-client.test-kit.ts";
import { DEADLINE, runScenario } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { choosePort } from "../harness/ports.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { childrenOf, parseSpans, type Span } from "../harness/spans.test-kit.ts";

const spans: Span[] = [];
const port = await choosePort();
const receiver = createServer(async (request, response) => {
  spans.push(...parseSpans(await text(request)));
  response.end("{}");
}).listen(port, "127.0.0.1");
const environment = {
  OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${port}`,
  OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
  OTEL_TRACES_SAMPLER: "parentbased_always_off",
  OTEL_BSP_SCHEDULE_DELAY: "50",
};
const store = new ShardedStore(2, { nodesByShard: [1, 2], servesEtcd: true, environment });
before(async () => {
  await store.start();
  await store.move("red/", 1);
});
after(async () => {
  await store.destroy();
  receiver.close();
});

const entry = () => store.nodes[0] ?? assert.fail();
const far = () => store.shard(1).node("s1-node-2");

async function run(args: readonly string[], token?: string, node = entry()): Promise<string> {
  const KV_TOKEN = token ?? (await store.shard(0).adminToken());
  const { code, out, err } = await kv(args, {
    env: { KV_ENDPOINTS: node.clientAddress, KV_TOKEN },
  });
  assert.equal(code, 0, err);
  return out;
}

test(
  "a request joins its caller's trace in all three APIs, without keys or values",
  DEADLINE,
  async () => {
    const token = store.shard(0).token("traced");
    const [key, value] = [Buffer.from("private-key"), Buffer.from("private-value")];
    const spanId = "00f067aa0ba902b7";
    const url = `http://${entry().etcdAddress}`;
    const senders: Record<string, (traceparent: string, traceId: string) => Promise<unknown>> = {
      "PUT /v1/kv/{key}": async (_, traceId) => {
        const active = () => trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId, traceFlags: 1 });
        context.setGlobalContextManager({ active, disable: () => undefined } as never);
        propagation.setGlobalPropagator(new W3CTraceContextPropagator());
        await store.via(0).put(key, value);
        context.disable();
      },
      "etcdserverpb.KV/Put": async (traceparent) => {
        using client = new GrpcClient(url, { token, traceparent });
        await client.call("Put", putOf(`${key}`, `${value}`));
      },
      "etcdserverpb.KV/DeleteRange": (traceparent) => {
        const body = JSON.stringify({ key: key.toString("base64") });
        return fetch(`${url}/v3/kv/deleterange`, {
          method: "POST",
          headers: { authorization: token, traceparent },
          body,
        });
      },
    };
    for (const [name, send] of Object.entries(senders)) {
      const traceId = randomBytes(16).toString("hex");
      await send(`00-${traceId}-${spanId}-01`, traceId);
      const span = await eventually(
        name,
        async () => spans.find((one) => one.name === name) ?? null,
      );
      assert.deepEqual([span.traceId, span.parentSpanId], [traceId, spanId]);
      assert.match(childrenOf(span, spans).join(), /leader,log,apply,execution,sending$/);
    }
    assert.equal(
      new Set(spans.map(({ traceId }) => traceId)).size,
      3,
      "the sampler drops the others",
    );
    assert.doesNotMatch(JSON.stringify(spans), /private/);
  },
);

test("kv top covers all shards, and shows a tenant only its own load", DEADLINE, async () => {
  const tokenOf = (name: string) =>
    store.shard(0).token(name, [{ prefix: `${name}/`, verbs: ["read", "write"] }]);
  for (const name of ["red", "blue"]) await run(["put", `${name}/cart`, "1"], tokenOf(name), far());
  const all = await run(["top", "--count=1", "--limit=20"]);
  for (const shown of [/^red\/cart /m, /^blue\/cart /m, /^s1-node-2 +1 /m])
    assert.match(all, shown);
  const own = await run(["top", "--count=1", "--json"], tokenOf("red"));
  assert.match(own, /red\/cart/);
  assert.doesNotMatch(own, /blue|traced/);
});

test("kv log-level changes the level of all members for some time", DEADLINE, async () => {
  assert.equal((await run(["log-level", "debug"])).match(/debug/g)?.length, 3);
  await run(["get", "red/cart"], undefined, far());
  await eventually("a request is logged", async () => far().log().includes('"msg":"request"'));
  assert.match(await run(["log-level", "error", "s1-node-2", "--for=1s"]), /1 +debug\n.*2 +error/);
  await eventually("the level is reset", async () => far().log().includes("applies again"));
});

test("kv profile saves the CPU profile of a member of another shard", DEADLINE, async () => {
  const file = join(store.shard(0).directory, "node.cpuprofile");
  await run(["profile", "s1-node-2", file, "--duration=3s"]);
  const { samples, startTime, endTime } = JSON.parse(readFileSync(file, "utf8"));
  assert.ok(samples.length > 0 && endTime - startTime >= 2_900_000);
});

test(
  "a node exports over gRPC, and stops even if the receiver never responds",
  DEADLINE,
  async (t) => {
    const grpcPort = await choosePort();
    const silent = http2.createServer().listen(grpcPort, "127.0.0.1").unref();
    const exported = once(
      silent.on("stream", (stream) => stream.on("error", () => {})),
      "stream",
    );
    const grpc = {
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${grpcPort}`,
      OTEL_EXPORTER_OTLP_PROTOCOL: "grpc",
    };
    await runScenario(
      t,
      async (cluster) => {
        await cluster.client().put("a", "1");
        assert.equal((await cluster.node("node-1").terminate()).code, 0);
        assert.match((await exported)[1][":path"], /TraceService\/Export$/);
      },
      { nodes: 1, environment: grpc },
    );
  },
);
