import assert from "node:assert/strict";
import { test } from "node:test";
import { makeApi, problemOf } from "../../../testing/api/http/api.ts";

test("a retry of the write that took the last available lease gets the original response", async () => {
  await using api = await makeApi("--limits.leasesMax=1");
  const put = (key: string) =>
    api.send({
      method: "PUT",
      url: "/v1/kv/k?ttl=60000",
      headers: { "idempotency-key": key },
      payload: "v",
    });
  const [first, copy] = [await put("one"), await put("one")];
  assert.deepEqual([copy.statusCode, copy.body], [201, first.body]);
  assert.equal(copy.headers["x-kv-lease"], first.headers["x-kv-lease"]);
  assert.equal(problemOf(await put("two")).code, "TOO_MANY_LEASES");
  await api.send({ method: "DELETE", url: `/v1/leases/${first.headers["x-kv-lease"]}` });
  const late = problemOf(await put("two"));
  assert.equal(late.code, "TOO_MANY_LEASES", "a rejected request never takes effect");
});
