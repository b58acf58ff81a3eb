/** Installs the images, the charts and the manifest from the files of `make release` alone. */
import assert from "node:assert/strict";
import { copyFileSync, globSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { LAB_COMMAND } from "../../../scripts/lab.ts";
import { HOST_PLATFORM } from "../../../scripts/node-runtime.js";
import { DownloadedRelease } from "../../integration/release/downloaded.test-kit.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { OPERATOR_NAMESPACE } from "../e2e/steps/install.test-kit.ts";
import { mustRun } from "../harness/kube.test-kit.ts";
import { labHome } from "../harness/lab.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";

/** No other test uses this registry, so the nodes have its images only from the archives. */
const REGISTRY = "registry.test/release";
const LIMIT = { timeout: 600_000 } as const;
const directory = makeDirectory();

/** Points buildah at the lab's image store, which has the base image. */
function buildahVariables(): readonly string[] {
  const file = join(makeDirectory(), "storage.conf");
  const roots = `graphroot = "${labHome()}/buildah"\nrunroot = "${labHome()}/buildah-run"`;
  writeFileSync(file, `[storage]\ndriver = "overlay"\n${roots}\n`);
  return ["TOOL=buildah", `CONTAINERS_STORAGE_CONF=${file}`, "BUILDAH_ISOLATION=chroot"];
}

let release: DownloadedRelease;
let hadDefinition = false;
const stage = setStage("release", {
  withOperator: false,
  operatorNamespace: OPERATOR_NAMESPACE,
  prepare: async ({ operator }) => {
    hadDefinition = await operator.noteDefinition();
    const variables = [`ARCH=${process.arch}`, `REGISTRY=${REGISTRY}`, ...buildahVariables()];
    release = await DownloadedRelease.make(directory, ...variables);
    const archives = globSync("image-*.tar", { cwd: directory });
    assert.equal(archives.length, 2);
    await mustRun(LAB_COMMAND, ["load", ...archives], { cwd: directory, timeoutMs: 600_000 });
    // The lab would import its copies again whenever a later test starts a machine.
    for (const name of archives) rmSync(join(labHome(), "run/loaded", name));
    release.env["KUBECONFIG"] = join(directory, "kubeconfig");
    copyFileSync(process.env["KUBECONFIG"] ?? "", release.env["KUBECONFIG"]);
    await release.run(`tar -xzf kubectl-kv-${HOST_PLATFORM}.tar.gz`);
  },
});

async function assertStoreWorks(namespace: string): Promise<void> {
  await release.run("./kubectl-kv put store greeting hello");
  assert.equal(await release.run("./kubectl-kv get store greeting"), "hello");
  for (const one of [namespace, OPERATOR_NAMESPACE]) {
    const list = `kubectl get pods -n ${one} -o jsonpath='{.items[*].spec.containers[*].image}'`;
    for (const image of (await release.run(list)).split(" ")) {
      assert.ok(image.startsWith(`${REGISTRY}/`), image);
    }
  }
}

test("the charts install the operator and a store, which the plugin can use", LIMIT, async () => {
  const { namespace } = stage();
  await release.run(`kubectl config set-context --current --namespace=${namespace}`);
  const flags = hadDefinition ? "--wait --set crds.create=false" : "--wait";
  await release.run(release.commandsOf("With Helm").replace("--wait", flags));
  await assertStoreWorks(namespace);
  await stage().emptyNamespace(namespace);
  await stage().operator.uninstall();
  await stage().operator.forgetDefinition();
});

test("the manifest installs the operator, and the sample a store", LIMIT, async () => {
  const namespace = `${stage().namespace}-manifest`;
  await stage().makeNamespace(namespace);
  await release.run(`kubectl config set-context --current --namespace=${namespace}`);
  await release.follow("Without Helm");
  await assertStoreWorks(namespace);
});
