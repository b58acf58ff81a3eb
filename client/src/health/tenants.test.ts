import assert from "node:assert/strict";
import { test } from "node:test";
import { sumTenants } from "./tenants.ts";

test("a tenant's keys count once for each shard, and its requests on every member", () => {
  const tenants = ["a/", "b/"].map((prefix) => ({ name: prefix, prefix, users: [], policies: [] }));
  const member = (keys: number) => ({
    name: "n",
    usage: [{ prefix: "a/", keys, bytes: 10 * keys, requests: 3, watches: 2, rejections: 1 }],
  });
  const shards = [[member(4), member(5)], [member(2)]];
  const totals = sumTenants(shards.map((members) => ({ tenants, members, silent: [] })));
  assert.deepEqual(
    totals.map(({ usage }) => usage),
    [{ keys: 7, bytes: 70, requests: 9, watches: 6, rejections: 3 }, null],
  );
});
