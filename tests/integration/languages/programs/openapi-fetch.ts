import createClient from "openapi-fetch";
import type { components, operations, paths } from "./api.js";

declare const process: { env: Record<string, string> };
const headers = { Authorization: `Bearer ${process.env.KV_TOKEN}` };
const api = createClient<paths>({ baseUrl: process.env.KV, headers });
const [key, prefix] = ["shop/apples", "shop/"];
// openapi-fetch doesn't see the document at run time, so it takes every body for JSON.
const put = (key: string, body: string, more?: Partial<operations["putV1KvKey"]["parameters"]>) =>
  api.PUT("/v1/kv/{key}", { params: { path: { key }, ...more }, body, bodySerializer: String });

await put(key, "5");
await put("shop/pears & crème+", "3");
const read = await api.GET("/v1/kv/{key}", { params: { path: { key } }, parseAs: "text" });
console.log("get", read.data);

const header = { "If-Match": read.response.headers.get("ETag") ?? "" };
const [won, lost] = [await put(key, "4", { header }), await put(key, "0", { header })];
console.log(`compare-and-set ${won.data?.revision}, then ${lost.error?.code}`);

const query: operations["getV1Kv"]["parameters"]["query"] = { prefix, limit: 1 };
do {
  const { data } = await api.GET("/v1/kv", { params: { query } });
  console.log("page", data?.items[0].key);
  query.continue = data?.continue;
} while (query.continue);

const { data: txn } = await api.POST("/v1/txn", {
  body: {
    compare: [{ key, target: "value", operator: "!=", operand: btoa("0") }],
    success: [
      { type: "put", key: "orders/1", value: btoa("apple") },
      { type: "get", key },
    ],
  },
});
if (txn?.results[1].type === "get")
  console.log("txn", txn.succeeded, txn.results[1].items[0].value);

const id = (await api.POST("/v1/leases", { body: { ttlMs: 60_000 } })).data?.id ?? "";
const lock = { query: { lease: id }, header: { "If-None-Match": "*" } };
await put("lock", "anna", lock);
const second = await put("lock", "bob", lock);
const revoked = await api.DELETE("/v1/leases/{id}", { params: { path: { id } } });
console.log(`lock ${second.error?.code}, released ${revoked.data?.deleted}`);

const params = { query: { prefix, revision: 1 } };
const watch = await api.GET("/v1/watch", { params, parseAs: "stream" });
let text = "";
for await (const piece of watch.data?.pipeThrough(new TextDecoderStream()) ?? []) {
  text += piece;
  const json = /event: changes\ndata: (.*)\n/.exec(text)?.[1];
  if (json === undefined) continue;
  const data: components["schemas"]["WatchedRevision"] = JSON.parse(json);
  console.log("watch", data.changes[0].key);
  break;
}

const removed = await api.DELETE("/v1/kv", { params: { query: { prefix } } });
console.log("deleted", removed.data?.deleted);
const head = await api.HEAD("/v1/kv/{key}", { params: { path: { key } } });
console.log("head", head.response.status);
