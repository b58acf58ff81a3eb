/**
 * Tests what Helm's install, upgrade and uninstall grant the operator, and what they must not
 * touch. The operator doesn't run here (replicas=0), so no image is needed.
 */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { createNamespace } from "../harness/admission.test-kit.ts";
import { deleteDefinitions, mustRun, run } from "../harness/kube.test-kit.ts";
import { reachKubernetes } from "../harness/provider.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";
import {
  exists,
  getsRight,
  helms,
  imageValues,
  isServed,
  kubectl,
  mayDo,
  operatorChart,
} from "./helm.test-kit.ts";

const namespace = `kvcluster-lifecycle-${process.pid}`;
const watched = `${namespace}-watched`;
const release = `trial-${process.pid}`;
const account = `system:serviceaccount:${namespace}:${release}-kvcluster-operator`;
const DEFINITION_NAME = "kvclusters.kvcluster.io";
const definition = ["crd", DEFINITION_NAME];
const definitions = [...definition, "kvrestores.kvcluster.io", "kvusers.kvcluster.io"];
const store = ["kvcluster", "store", "-n", namespace];
let hadDefinition = true;
/** The annotations that name the CRD's Helm release. The tests take the CRD over temporarily. */
const owner = ["meta.helm.sh/release-name", "meta.helm.sh/release-namespace"];
let ownedBefore: Readonly<Record<string, string>> = {};

async function annotationsOf(what: readonly string[]): Promise<Readonly<Record<string, string>>> {
  const { metadata } = JSON.parse(await kubectl(["get", ...what, "-o", "json"]));
  return metadata.annotations ?? {};
}

before(async () => {
  await reachKubernetes();
  hadDefinition = await exists(definition);
  if (hadDefinition) ownedBefore = await annotationsOf(definition);
  for (const name of [namespace, watched]) await createNamespace(name);
});

after(async () => {
  // A failed test may have left a release behind, including its ClusterRoles.
  await mustRun("helm", ["uninstall", release, "-n", namespace, "--ignore-not-found"]);
  await kubectl(["delete", "namespace", namespace, watched, "--timeout=120s"]);
  if (hadDefinition) {
    const restored = owner.map((name) =>
      ownedBefore[name] === undefined ? `${name}-` : `${name}=${ownedBefore[name]}`,
    );
    await kubectl(["annotate", ...definitions, "--overwrite", ...restored]);
  } else {
    await deleteDefinitions(...definitions);
  }
});

async function helmDo(helm: string, verb: string, values: readonly string[] = []): Promise<void> {
  const chart = verb === "uninstall" ? [] : [operatorChart, "--set", "replicas=0"];
  // The CRD may already exist without the annotations of a Helm release.
  const adopt = verb === "uninstall" ? ["--wait"] : ["--take-ownership"];
  const given = verb === "uninstall" ? [] : [...imageValues, ...values];
  const set = given.flatMap((value) => ["--set", value]);
  await mustRun(helm, [verb, release, ...chart, "-n", namespace, ...adopt, ...set]);
}

function uidOf(what: readonly string[]): Promise<string> {
  return kubectl(["get", ...what, "-o", "jsonpath={.metadata.uid}"]);
}

const clusterRole = `${namespace}-${release}-kvcluster-operator`;

for (const helm of helms) {
  test(`upgrading or uninstalling the operator's chart with the Helm binary ${helm} keeps the CRD and KVClusters`, async () => {
    await helmDo(helm, "install");
    await isServed(DEFINITION_NAME);
    const manifest = "apiVersion: kvcluster.io/v1alpha1\nkind: KVCluster\nmetadata: {name: store}";
    await kubectl(["apply", "-n", namespace, "-f", "-"], manifest);
    const before = [await uidOf(definition), await uidOf(store)];
    const isAsBefore = async (step: string): Promise<void> =>
      assert.deepEqual([await uidOf(definition), await uidOf(store)], before, step);

    await helmDo(helm, "upgrade", ["logLevel=debug"]);
    await isAsBefore("upgrade");
    await helmDo(helm, "upgrade", ["crds.create=false"]);
    await isAsBefore("upgrade that takes the definition out of the release");
    await helmDo(helm, "upgrade");
    await helmDo(helm, "uninstall");
    await isAsBefore("uninstall");
    assert.equal(await exists(["clusterrole", clusterRole]), false, "the roles are gone");
    await helmDo(helm, "install");
    await isAsBefore("install again");
    await helmDo(helm, "uninstall");
    await kubectl(["delete", ...store]);
  });
}

test("deleting a KVCluster is rejected until the operator has applied whenDeleted: Retain", async () => {
  await helmDo("helm", "install");
  try {
    await isServed(DEFINITION_NAME);
    const manifest = "apiVersion: kvcluster.io/v1alpha1\nkind: KVCluster\nmetadata: {name: store}";
    await kubectl(["apply", "-n", namespace, "-f", "-"], manifest);
    const report = async (whenDeleted: "Retain" | "Delete", what = store): Promise<void> => {
      const patch = JSON.stringify({ status: { whenDeleted } });
      await kubectl(["patch", ...what, "--subresource=status", "--type=merge", "-p", patch]);
    };
    await report("Delete");
    await becomes(
      "the deletion is rejected",
      async () => {
        const { stdout, stderr } = await run("kubectl", ["delete", ...store, "--dry-run=server"]);
        return stderr.includes("the data would be deleted") || new NotYet(stdout + stderr);
      },
      { withinMs: 60_000 },
    );
    // Deleting a shard's own KVCluster deletes no data, so check that it's allowed.
    const shard = ["kvcluster", "store-s1", "-n", namespace];
    const spec = "spec: {shardOf: {name: store, uid: a, number: 1}}";
    const shardManifest = `${manifest.replace("store", "store-s1")}\n${spec}`;
    await kubectl(["apply", "-n", namespace, "-f", "-"], shardManifest);
    await report("Delete", shard);
    await kubectl(["delete", ...shard]);
    await report("Retain");
    await kubectl(["delete", ...store]);
  } finally {
    await helmDo("helm", "uninstall");
  }
});

test("a cluster-wide operator may read Secrets by name, but not list them", async () => {
  await helmDo("helm", "install");
  try {
    await getsRight(account, ["list", "kvclusters.kvcluster.io"], null);
    await getsRight(account, ["get", "secrets"], watched);
    // Changing a Secret's owner needs this right, where the API server checks owner references.
    await getsRight(account, ["delete", "secrets"], watched);
    for (const verb of ["list", "watch", "update", "deletecollection"]) {
      assert.equal(await mayDo(account, [verb, "secrets"], null), false, verb);
    }
    for (const foreign of ["nodes", "roles.rbac.authorization.k8s.io", "deployments.apps"]) {
      assert.equal(await mayDo(account, ["list", foreign], null), false, foreign);
    }
    assert.equal(
      await mayDo(account, ["deletecollection", "kvclusters.kvcluster.io"], null),
      false,
    );
    assert.equal(await mayDo(account, ["create", "pods", "--subresource=exec"], watched), false);
  } finally {
    await helmDo("helm", "uninstall");
  }
});

test("with watchNamespaces, the operator has permissions only in those namespaces", async () => {
  await helmDo("helm", "install", [`watchNamespaces={${watched}}`]);
  try {
    const kinds = ["kvclusters.kvcluster.io", "pods", "statefulsets.apps", "configmaps"];
    for (const kind of kinds) {
      await getsRight(account, ["list", kind], watched);
      assert.equal(await mayDo(account, ["list", kind], null), false, kind);
      assert.equal(await mayDo(account, ["list", kind], "default"), false, kind);
    }
    await getsRight(account, ["get", "secrets"], watched);
    assert.equal(await mayDo(account, ["list", "secrets"], watched), false);
    for (const verb of ["get", "create", "patch", "list"]) {
      assert.equal(await mayDo(account, [verb, "secrets"], "default"), false, verb);
    }
    const crds = "customresourcedefinitions.apiextensions.k8s.io";
    await getsRight(account, ["get", `${crds}/kvclusters.kvcluster.io`], null);
    assert.equal(await mayDo(account, ["get", crds], null), false);
    await getsRight(account, ["create", "leases.coordination.k8s.io"], namespace);
    assert.equal(await mayDo(account, ["create", "leases.coordination.k8s.io"], watched), false);
  } finally {
    await helmDo("helm", "uninstall");
  }
});
