/** Tests the charts with Helm and a real API server, using every option and invalid values. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { readValues, valuesOf } from "../../../scripts/charts/values-reference.ts";
import { draw, isLong } from "../../budget.test-kit.ts";
import { createNamespace } from "../harness/admission.test-kit.ts";
import { deleteDefinitions, mustRun } from "../harness/kube.test-kit.ts";
import { reachKubernetes } from "../harness/provider.test-kit.ts";
import {
  clusterChart,
  exists,
  helms,
  imageValues,
  isServed,
  kubectl,
  operatorChart,
  rejection,
  render,
  root,
} from "./helm.test-kit.ts";

const namespace = `kvcluster-charts-${process.pid}`;
const definitions = join(root, "crds");
let hadDefinition = true;

before(async () => {
  await reachKubernetes();
  await createNamespace(namespace);
  // A pod is admitted only if its service account exists, and a dry run doesn't create it.
  for (const account of ["trial-kvcluster-operator", "kvc-operator", "ours"]) {
    await kubectl(["create", "serviceaccount", account, "-n", namespace]);
  }
  hadDefinition = await exists(["crd", "kvclusters.kvcluster.io"]);
  if (hadDefinition) return;
  await kubectl(["apply", "--server-side", "-f", definitions]);
  await isServed("kvclusters.kvcluster.io");
});

after(async () => {
  await kubectl(["delete", "namespace", namespace, "--wait=false"]);
  if (!hadDefinition) await deleteDefinitions("-f", definitions);
});

const digest = `sha256:${"0".repeat(64)}`;
const tolerations = ["key=a", "operator=Exists", "effect=NoExecute", "tolerationSeconds=5"];
const spread = ["maxSkew=2", "topologyKey=zone", "whenUnsatisfiable=DoNotSchedule"];
const REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution";

/** A non-default value for each option of the operator's chart. */
const options: readonly (readonly string[])[] = [
  [],
  ["nameOverride=kvc", "fullnameOverride=kvc-operator", "replicas=1"],
  ["image.repository=a/b", "image.tag=v1", "image.pullPolicy=Always", "nodeImage.tag=v2"],
  [`image.digest=${digest}`, `nodeImage.digest=${digest}`, "nodeImage.repository=a/c"],
  ["imagePullSecrets[0].name=a", "logLevel=debug", "priorityClassName=system-cluster-critical"],
  [`watchNamespaces={${namespace}}`],
  ["watchOwnNamespace=true", "enabled=true", "global.imageRegistry=mirror.example"],
  ["crds.create=false", "rbac.aggregateToUserRoles=false"],
  ["rbac.create=false", "serviceAccount.create=false", "serviceAccount.name=default"],
  ["serviceAccount.name=ours", "serviceAccount.annotations.a=b"],
  ["resources.limits.cpu=1", "podLabels.a=b", "podAnnotations.a=b", "nodeSelector.a=b"],
  ["podLabels.app\\.kubernetes\\.io/name=other"],
  tolerations.map((field) => `tolerations[0].${field}`),
  spread.map((field) => `topologySpreadConstraints[0].${field}`),
  [`affinity.podAntiAffinity.${REQUIRED}[0].topologyKey=zone`],
  ["podDisruptionBudget.enabled=false", "networkPolicy.enabled=true", "operatorClass=blue"],
];

const monitoringOptions: readonly string[] = [
  "monitoring.serviceMonitor.interval=15s",
  "monitoring.runbookBaseUrl=https://wiki.example/runbooks/",
  ...["serviceMonitor", "prometheusRule"].flatMap((kind) => [
    `monitoring.${kind}.enabled=true`,
    `monitoring.${kind}.labels.release=prometheus`,
  ]),
];

test("each value of the operator's chart is tested with a non-default setting", () => {
  const { schema, defaults } = readValues();
  const known = [...valuesOf(schema, defaults)].map(({ path }) => path);
  const tried = [...options.flat(), ...monitoringOptions];
  const isTried = (path: string): boolean => tried.some((value) => value.startsWith(path));
  const missed = known.filter((path) => !isTried(path));
  assert.deepEqual(missed, []);
});

for (const helm of helms) {
  for (const chart of [operatorChart, clusterChart]) {
    test(`the Helm binary ${helm} lints the chart ${chart.slice(root.length + 1)} without errors`, async () => {
      const images = chart === operatorChart ? ["--set", imageValues.join(",")] : [];
      await mustRun(helm, ["lint", "--strict", chart, ...images]);
    });
  }

  test(`the API server accepts the operator chart as ${helm} renders it, with various chart values`, async () => {
    for (const values of draw(options, 5)) {
      const text = await render({ helm, chart: operatorChart, namespace, values });
      await kubectl(["apply", "--dry-run=server", "--validate=strict", "-f", "-"], text);
    }
  });

  test(`the API server accepts the KVCluster that ${helm} renders`, async () => {
    const chosen = ["name=shop", "labels.a=b", "annotations.a=b", "spec.storage.size=2Gi"];
    for (const values of [[], ["spec.replicas=5"], chosen]) {
      const text = await render({ helm, chart: clusterChart, namespace, values });
      await kubectl(["apply", "--dry-run=server", "--validate=strict", "-f", "-"], text);
    }
  });

  test(`${helm} rejects values that are misspelt or out of bounds`, async () => {
    const wrong: readonly (readonly [string, string])[] = [
      [operatorChart, "replica=3"],
      [operatorChart, "replicas=two"],
      [operatorChart, "image.tags=1"],
      [operatorChart, "image.digest=sha256:1"],
      [operatorChart, "watchNamespaces[0]=Not_A_Name"],
      [operatorChart, "tolerations[0].keys=a"],
      [operatorChart, "affinity.podAfinity.a=b"],
      [operatorChart, "monitoring.serviceMonitor.enable=true"],
      [clusterChart, "replicas=3"],
      [clusterChart, "spec.replica=3"],
      [clusterChart, "spec.replicas=10"],
      [clusterChart, "spec.storage.class=fast"],
      [clusterChart, "spec.auth.policies[0].grant=a"],
    ];
    for (const [chart, value] of draw(wrong, 4)) {
      const said = await rejection(helm, chart, value);
      assert.match(said, /values don't meet the specifications of the schema/, value);
    }
  });

  test(`${helm} requires serviceAccount.name if serviceAccount.create is false`, async () => {
    const values = [...imageValues, "serviceAccount.create=false"].join(",");
    const said = await rejection(helm, operatorChart, values);
    assert.match(said, /serviceAccount\.name is needed/);
  });
}

test("the chart requires image repositories, because there is no public default image", async () => {
  for (const value of ["image", "nodeImage"]) {
    const others = imageValues.filter((one) => !one.startsWith(`${value}.`)).join(",");
    const said = await rejection("helm", operatorChart, others);
    assert.match(said, new RegExp(`${value}\\.repository is needed: .*make images`));
  }
});

if (isLong) {
  test("the chart's monitoring objects are accepted", async () => {
    const values = monitoringOptions;
    const text = await render({ helm: "helm", chart: operatorChart, namespace, values });
    assert.match(text, /runbook_url: https:\/\/wiki\.example\/runbooks\/KVClusterDegraded\.md/);
    await kubectl(["apply", "--dry-run=server", "--validate=strict", "-f", "-"], text);
  });
}

test("the API server accepts the install manifest and every sample", async () => {
  const manifest = readFileSync(join(root, "manifests/install.yaml"), "utf8");
  // A dry run doesn't create the manifest's namespace, so use one that exists.
  const moved = manifest.replaceAll("kvcluster-system", namespace);
  await kubectl(["apply", "--dry-run=server", "--validate=strict", "-f", "-"], moved);
  const samples = join(root, "manifests/samples");
  const flags = ["--dry-run=server", "--validate=strict", "-n", namespace];
  await kubectl(["apply", ...flags, "-f", samples]);
});
