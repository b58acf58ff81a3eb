/** Installs the operator, a store and its client as one Helm release. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { mustRun } from "../harness/kube.test-kit.ts";
import { assembleParentChart } from "../harness/parent-chart.test-kit.ts";
import { onePerZone } from "../harness/placement.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";

const stage = setStage("parent-chart", { withOperator: false });
const chart = assembleParentChart();

test("one helm install --wait of a parent chart gives its pod a store with etcd's API", {
  timeout: 600_000,
}, async () => {
  const { kube, namespace, operator, images } = stage();
  const helm = (...args: readonly string[]): Promise<string> =>
    mustRun("helm", [...args, "-n", namespace, "--wait", "--timeout=4m"], { timeoutMs: 270_000 });
  const kubectl = (...args: readonly string[]): Promise<string> =>
    kube.kubectl([...args, "-n", namespace]);
  const values = [
    ...operator.imageFlags.map((flag) => (flag === "--set" ? flag : `storeOperator.${flag}`)),
    ...["--set", `storeOperator.enabled=true,image=${images.client},etcd.spec.storage.size=1Gi`],
    ...["--set-json", `etcd.spec.podTemplate=${JSON.stringify(onePerZone("shop-etcd"))}`],
  ];
  if (await operator.noteDefinition()) values.push("--skip-crds");
  try {
    await helm("install", "shop", chart, ...values);
    const ready = "jsonpath={.status.conditions[?(@.type=='Ready')].status}";
    assert.equal(await kubectl("get", "kvc/shop-etcd", "-o", ready), "True");
    assert.match(await kubectl("logs", "shop"), new RegExp(`"value":"${btoa("blue")}"`));
  } finally {
    await helm("uninstall", "shop", "--ignore-not-found");
  }
  assert.equal(await kubectl("get", "kvc", "-o", "name"), "");
  assert.match(await kubectl("get", "pvc", "-o", "name"), /data-shop-etcd-0/);
});
