import { client } from "./api/client.gen.js";
import * as api from "./api/index.js";

declare const process: { env: Record<string, string> };
client.setConfig({ baseUrl: process.env.KV, auth: process.env.KV_TOKEN });
const [key, prefix] = ["shop/apples", "shop/"];
const put = (key: string, value: string, more?: Pick<api.PutV1KvKeyData, "headers" | "query">) =>
  api.putV1KvKey({ path: { key }, body: new Blob([value]), ...more });

await put(key, "5");
await put("shop/pears & crème+", "3");
const read = await api.getV1KvKey({ path: { key }, throwOnError: true });
console.log("get", await read.data.text());

const headers = { "If-Match": read.response.headers.get("ETag") ?? "" };
const [won, lost] = [await put(key, "4", { headers }), await put(key, "0", { headers })];
console.log(`compare-and-set ${won.data?.revision}, then ${lost.error?.code}`);

let next: string | undefined;
do {
  const { data } = await api.getV1Kv({ query: { prefix, limit: 1, continue: next } });
  console.log("page", data?.items[0].key);
  next = data?.continue;
} while (next);

const { data: txn } = await api.postV1Txn({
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

const { id } = (await api.postV1Leases({ body: { ttlMs: 60_000 }, throwOnError: true })).data;
const lock = { query: { lease: id }, headers: { "If-None-Match": "*" } };
await put("lock", "anna", lock);
const second = await put("lock", "bob", lock);
const revoked = await api.deleteV1LeasesId({ path: { id } });
console.log(`lock ${second.error?.code}, released ${revoked.data?.deleted}`);

const stop = new AbortController();
const { stream } = await api.getV1Watch({ query: { prefix, revision: 1 }, signal: stop.signal });
for await (const data of stream) {
  if ("code" in data) throw new Error(data.detail);
  if (data.changes.length === 0) continue;
  console.log("watch", data.changes[0].key);
  break;
}
stop.abort();

console.log("deleted", (await api.deleteV1Kv({ query: { prefix } })).data?.deleted);
console.log("head", (await api.headV1KvKeyHead({ path: { key } })).response?.status);
