import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes } from "../../../testing/mvcc/state.ts";
import { type Command, type KvRecord, toRevision } from "../../kv/index.ts";
import type { PrefixUsage } from "../../replica/index.ts";
import { deadlineIn } from "../../runtime/index.ts";
import { ApiError } from "../api-error.ts";
import { type Proposal, Quotas } from "./quotas.ts";

const context = { identity: null, deadline: deadlineIn(1000) };

function put(key: string, value: string) {
  return { type: "put", key: bytes(key), value: bytes(value) } as const;
}

function lone(key: string, value: string): Command {
  return {
    ...put(key, value),
    condition: { type: "none" },
  };
}

function recordOf(value: Uint8Array): KvRecord {
  const revision = toRevision(1);
  return { value, createRevision: revision, modRevision: revision, version: 1, lease: 0n };
}

/** Creates quotas over a fake store that holds `values` and reports the given usage. */
function quotasOver(values: Readonly<Record<string, string>>, usage: PrefixUsage[]) {
  const meter = { countUsage: () => undefined, usage, isLive: true, refresh: async () => {} };
  const quotas = new Quotas(meter);
  const reader = {
    getMany: async (keys: readonly Uint8Array[]) => ({
      // Return one record per call, as the store does for large values.
      records: keys.slice(0, 1).map((key) => {
        const value = values[Buffer.from(key).toString()];
        return value === undefined ? undefined : recordOf(bytes(value));
      }),
      revision: 1,
    }),
  };
  const hold = (command: Proposal) => quotas.hold({ ...reader, context, shards: 0 }, command);
  return { quotas, hold, meter };
}

function exceeded(detail: RegExp) {
  return (error: unknown) =>
    error instanceof ApiError && error.code === "QUOTA_EXCEEDED" && detail.test(error.message);
}

test("a write that exceeds a quota is rejected with an error that reports the usage", async () => {
  const { quotas, hold } = quotasOver({ "a/1": "12" }, [{ keys: 1, bytes: 5 }]);
  quotas.follow([{ prefix: "a/", keys: 2, bytes: 12 }]);
  const stats = /^the prefix "a\/" has 5 of 12 bytes, and this write adds 8$/;
  await assert.rejects(hold(lone("a/2", "12345")), exceeded(stats));
  await hold(lone("b/2", "12345678901234567890"));
  const batch = {
    type: "batch",
    operations: [put("a/2", ""), put("a/3", "")],
  } as const;
  await assert.rejects(hold(batch), exceeded(/has 1 of 2 keys, and this write adds 2$/));
});

test("a write that frees space or needs none is allowed, even above the quota", async () => {
  const { quotas, hold } = quotasOver({ "a/1": "12", "a/2": "3" }, [{ keys: 2, bytes: 9 }]);
  quotas.follow([{ prefix: "a/", keys: 1, bytes: 3 }]);
  await hold({ type: "delete", key: bytes("a/1"), condition: { type: "none" } });
  await hold({
    type: "deleteRange",
    start: bytes("a"),
    end: bytes("b"),
    keysMax: 9,
    bytesMax: 2 ** 24,
  });
  await hold(lone("a/1", "xy"));
  await assert.rejects(
    hold(lone("a/1", "xyz")),
    exceeded(/has 9 of 3 bytes, and this write adds 1$/),
  );
  const remove = { type: "delete", key: bytes("a/2") } as const;
  const swap = { type: "batch", operations: [remove, put("a/3", "4")] } as const;
  await hold(swap);
});

test("an unfinished write reserves quota until it fails or is included in the measured usage", async () => {
  const { quotas, hold } = quotasOver({}, [{ keys: 0, bytes: 0 }]);
  quotas.follow([{ prefix: "", keys: 1 }]);
  const { release } = await hold(lone("a", ""));
  await assert.rejects(hold(lone("b", "")), exceeded(/^the store has no quota left because of wr/));
  release("rejected");
  await hold(lone("b", ""));
});

test("a write's deletes free no quota until the write is applied", async () => {
  const { quotas, hold } = quotasOver({ "a/1": "", "a/2": "" }, [{ keys: 2, bytes: 6 }]);
  quotas.follow([{ prefix: "a/", keys: 2 }]);
  const deletes = ["a/1", "a/2"].map((key) => ({ type: "delete", key: bytes(key) }) as const);
  await hold({ type: "batch", operations: [...deletes, put("a/3", "")] });
  await assert.rejects(hold(lone("a/4", "")), exceeded(/has 2 of 2 keys/));
});

test("a write that one quota rejects isn't charged to another quota", async () => {
  const none = { keys: 0, bytes: 0 };
  const { quotas, hold } = quotasOver({}, [none, none]);
  quotas.follow([
    { prefix: "", keys: 1 },
    { prefix: "a/", keys: 0 },
  ]);
  await assert.rejects(hold(lone("a/1", "")), exceeded(/"a\/" has 0 of 0 keys/));
  await hold(lone("b", ""));
});

test("the quota check for a batch reads from each shard only once, even if the keys alternate between shards", async () => {
  const { quotas } = quotasOver({}, [{ keys: 100, bytes: 0 }]);
  quotas.follow([{ prefix: "", keys: 100 }]);
  let reads = 0;
  const getMany = async (keys: readonly Uint8Array[]) => {
    reads += 1;
    const end = keys.findIndex((key) => key[0] !== keys[0]?.[0]);
    return { records: keys.slice(0, end < 0 ? undefined : end).map(recordOf), revision: 1 };
  };
  const operations = Array.from({ length: 100 }, (_, at) => put(`${at % 2}/${at}`, ""));
  await quotas.hold({ getMany, context, shards: 0 }, { type: "batch", operations });
  assert.equal(reads, 2);
});

test("unfinished writes still count against a prefix's quota after the quota configuration is reloaded", async () => {
  const none = { keys: 0, bytes: 0 };
  const { quotas, hold } = quotasOver({}, [none, none]);
  quotas.follow([{ prefix: "a/", keys: 1 }]);
  await hold(lone("a/1", ""));
  quotas.follow([
    { prefix: "b/", keys: 1 },
    { prefix: "a/", keys: 1 },
  ]);
  await assert.rejects(hold(lone("a/2", "")), exceeded(/writes in flight/));
});

test("a write waits for up-to-date usage figures only if it would come close to a quota", async () => {
  const { quotas, hold, meter } = quotasOver({}, [{ keys: 0, bytes: 0 }]);
  quotas.follow([{ prefix: "", bytes: 1000 }]);
  meter.refresh = async () => {
    meter.usage = [{ keys: 1, bytes: 950 }];
  };
  await hold(lone("a", ""));
  assert.equal(meter.usage[0]?.bytes, 0);
  await assert.rejects(hold(lone("b", "x".repeat(99))), exceeded(/has 950 of 1000 bytes/));
});

test("a write to another shard counts against the quota exactly once, before and after that shard reports it", async () => {
  const { quotas, hold, meter } = quotasOver({}, [{ keys: 0, bytes: 0 }]);
  quotas.follow([{ prefix: "", keys: 200 }]);
  let keys = 0;
  meter.isLive = false;
  meter.refresh = async () => {
    meter.usage = [{ keys, bytes: 0 }];
  };
  for (; keys < 200; keys += 1) (await hold(lone(`${keys}`, ""))).release("applied");
  await assert.rejects(hold(lone("a", "")), exceeded(/has 200 of 200 keys/));
});
