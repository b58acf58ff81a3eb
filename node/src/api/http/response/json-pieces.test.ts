import assert from "node:assert/strict";
import { test } from "node:test";
import type { ListPage } from "@kvcluster/protocol";
import { makeApi } from "../../../../testing/api/http/api.ts";
import { realRuntime } from "../../../runtime/index.ts";
import { Scheduler } from "../../../service/limits/scheduler.ts";
import { jsonPieces } from "./json-pieces.ts";

function item(n: number, value: string) {
  return { key: `clé "${n}"`, value, modRevision: n, createRevision: 1, version: 1 };
}

test("a JSON document that is serialized in pieces has the same text as one serialized at once", async () => {
  for (const count of [0, 1, 300]) {
    const items = Array.from({ length: count }, (_, n) => item(n, "v".repeat(n * 10)));
    const prefixes = [{ key: "a/" }, { key: "b/" }];
    const rest = { continue: "a/b", countTruncated: true };
    const page: ListPage = { revision: 7, items, prefixes, ...rest };
    const later = <T>(values: readonly T[]) => values.map((one) => () => one);
    const lazy = { revision: 7, items: later(items), prefixes: later(prefixes), ...rest };
    const pieces = await jsonPieces<ListPage>(lazy, new Scheduler(realRuntime).reads);
    assert.equal(Buffer.concat(pieces).toString(), JSON.stringify(page));
  }
});

test("other work can run while a large JSON document is being serialized", async () => {
  let made = 0;
  const makeItem = () => {
    made += 1;
    return item(made, "v".repeat(1_000_000));
  };
  // Each reading of the fake clock advances it by 10 ms, which is a whole time slice.
  let nowMs = 0;
  const turns = new Scheduler({ ...realRuntime, monotonicMs: () => (nowMs += 10) }).reads;
  const document = { revision: 1, items: Array.from({ length: 4 }, () => makeItem) };
  const making = jsonPieces<ListPage>(document, turns);
  const seen: number[] = [];
  for (let turn = 0; turn < 3; turn += 1) {
    seen.push(made);
    await new Promise((resolve) => setImmediate(resolve));
  }
  assert.deepEqual(seen, [1, 2, 3]);
  assert.equal((await making).length, 5);
});

test("responses to lists, transactions and batches don't queue behind the sending of watch events", async (t) => {
  await using api = await makeApi();
  t.mock.method(api.setup.service.scheduler.sends, "run", () => new Promise(() => undefined));
  const put = { type: "put", key: "a", value: "" };
  const responses = await Promise.all([
    api.send({ url: "/v1/kv?prefix=" }),
    api.send({ method: "POST", url: "/v1/txn", payload: { success: [put] } }),
    api.send({ method: "POST", url: "/v1/batch", payload: { operations: [put] } }),
  ]);
  assert.deepEqual(
    responses.map(({ statusCode }) => statusCode),
    [200, 200, 200],
  );
});
