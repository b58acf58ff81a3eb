import assert from "node:assert/strict";
import { test } from "node:test";
import { Deadline, ReplicaError } from "../../replica/index.ts";
import type { ShardsOptions } from "../ports.ts";
import type { Handlers } from "./calls.ts";
import { ShardClient } from "./shard-client.ts";

test("if a shard's current revision can't be read from disk, a read fails but an applied write still succeeds", async () => {
  const position = (): never => {
    throw new ReplicaError("CORRUPT", "a damaged row");
  };
  const runtime = { monotonicMs: () => 0 };
  const setup = { runtime } as unknown as ShardsOptions;
  const result = { type: "settings", revision: 2 };
  const handlers = { propose: async () => result, countLeases: async () => 0 };
  const local = { handlers: handlers as unknown as Handlers, position };
  const shard = new ShardClient(setup, { number: 0, clusterId: "", local, onState: () => {} });
  const deadline = new Deadline(setup.runtime, 1000);
  assert.equal(await shard.step({ type: "advance" }, deadline), result);
  await assert.rejects(shard.call("countLeases", null, deadline), { code: "CORRUPT" });
});
