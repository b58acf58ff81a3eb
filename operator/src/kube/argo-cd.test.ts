/**
 * Models how Argo CD chooses what to delete. Its cache assigns ownerless objects to an application
 * by label (controller/cache/cache.go), a sync prunes those that aren't in Git (gitops-engine,
 * pruneObject), and deleting the application deletes them all (appcontroller.go, shouldBeDeleted).
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterWith } from "../../testing/kube/kube-fixtures.ts";
import { childLabels, desiredChildren, type KubeObject, keepAnnotations } from "../model/index.ts";
import { recordsOf } from "./client/decode-json.ts";
import { secretObject } from "./secrets/generated-secrets.ts";

type Metadata = Pick<KubeObject["metadata"], "labels" | "annotations" | "ownerReferences">;

function hasOption({ annotations = {} }: Metadata, name: string, option: string): boolean {
  return (annotations[`argocd.argoproj.io/${name}`] ?? "")
    .split(",")
    .some((one) => one.trim() === option);
}

function isPartOf(application: string, { labels = {}, ownerReferences = [] }: Metadata): boolean {
  return ownerReferences.length === 0 && labels["app.kubernetes.io/instance"] === application;
}

/** What Argo CD does to an object that isn't in Git. */
function fateOf(application: string, metadata: Metadata): readonly string[] {
  if (!isPartOf(application, metadata)) return [];
  return [
    ...(hasOption(metadata, "sync-options", "Prune=false") ? [] : ["pruned"]),
    ...(hasOption(metadata, "sync-options", "Delete=false") ? [] : ["deleted with it"]),
    ...(hasOption(metadata, "compare-options", "IgnoreExtraneous") ? [] : ["out of sync"]),
  ];
}

const cluster = clusterWith();

function claimTemplates(): readonly Metadata[] {
  const children = desiredChildren({
    cluster,
    image: "kv:1",
    replicas: 3,
    voters: 3,
    issuer: { type: "unknown", why: "test" },
    defaults: { image: "kv:1", operatorNamespace: "system", operatorLabels: {} },
    capabilities: { serviceMonitor: true, prometheusRule: true },
  });
  for (const { kind, metadata } of children) assert.deepEqual(fateOf("store", metadata), [], kind);
  const set = children.find(({ kind }) => kind === "StatefulSet");
  const { volumeClaimTemplates } = Object(set?.["spec"]);
  return recordsOf(volumeClaimTemplates).map(({ metadata }) => metadata as Metadata);
}

test("an Argo CD application with the cluster's name deletes neither its Secrets nor its volumes", () => {
  const secrets = (["jwtSecret", "keyRing", "peerSecret"] as const).map((contents) => {
    const action = { type: "createSecret", name: "s", contents, isOwned: false } as const;
    return secretObject(cluster, { ...action, labels: childLabels("store") }).metadata;
  });
  const unowned = [...secrets, ...claimTemplates()];
  assert.equal(unowned.length, 4);
  for (const metadata of unowned) {
    assert.ok(isPartOf("store", metadata), "the label makes it a part of the application");
    assert.deepEqual(fateOf("store", metadata), []);
  }
});

test("Argo CD sync options that someone else has set are preserved", () => {
  const present = { "argocd.argoproj.io/sync-options": "Prune=false, Validate=false", team: "a" };
  const annotations = keepAnnotations(present);
  assert.deepEqual(annotations, {
    "argocd.argoproj.io/sync-options": "Prune=false,Validate=false,Delete=false",
    "argocd.argoproj.io/compare-options": "IgnoreExtraneous",
  });
  assert.deepEqual(fateOf("store", { labels: childLabels("store"), annotations }), []);
});
