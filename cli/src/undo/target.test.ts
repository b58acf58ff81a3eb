import assert from "node:assert/strict";
import { test } from "node:test";
import { itemAt } from "../../testing/stored-items.ts";
import { DEFINITIONS } from "./resources.ts";
import { locate } from "./stored-item.ts";
import { parseWords, pathOfTarget, resolveTarget } from "./target.ts";

const definitions = ["a.com", "b.com"].map((group) => {
  const shortNames = group === "a.com" ? ["wd"] : [];
  const names = { kind: "Widget", plural: "widgets", singular: "widget", shortNames };
  const scope = group === "a.com" ? "Namespaced" : "Cluster";
  return itemAt(`${DEFINITIONS}/widgets.${group}`, { spec: { group, names, scope } });
});

async function pathFor(text: string): Promise<string> {
  const words = parseWords(text.split(" "), "shop");
  return pathOfTarget(await resolveTarget(words, () => Promise.resolve(definitions)));
}

test("kubectl's names of a kind lead to the keys in which the API server stores it", async () => {
  for (const [text, path] of Object.entries({
    "ns/shop": "namespaces/shop",
    "Deployment web": "deployments/shop/web",
    "deployments.apps": "deployments/shop/",
    "svc/web": "services/specs/shop/web",
    endpoints: "services/endpoints/shop/",
    "node/a": "minions/a",
    ingresses: "ingress/shop/",
    networkpolicy: "networkpolicies/shop/",
    rc: "controllers/shop/",
    "crd/widgets.a.com": `${DEFINITIONS}/widgets.a.com`,
    "wd/x": "a.com/widgets/shop/x",
    "widgets.b.com/x": "b.com/widgets/x",
  })) {
    assert.equal(await pathFor(text), path);
  }
});

test("an unknown or ambiguous kind, all namespaces, Leases and Events are rejected", async () => {
  await assert.rejects(pathFor("gadgets"), /kv undo crd\/NAME/);
  await assert.rejects(pathFor("widget/x"), /widgets.a.com, widgets.b.com/);
  await assert.rejects(pathFor("namespaces"), /name one namespace/);
  for (const text of ["lease/a", "events"]) await assert.rejects(pathFor(text), /never restored/);
});

test("a cluster-scoped object that is named like a namespace isn't in that namespace", () => {
  for (const path of ["minions/shop", "b.com/widgets/shop"]) {
    assert.equal(locate(path)?.namespace, null);
  }
  for (const path of ["ranges/serviceips", "masterleases/10.0.0.1", "health", "red/pods/shop/a"]) {
    assert.equal(locate(path), null);
  }
});
