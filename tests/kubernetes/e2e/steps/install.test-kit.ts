/** Installs the operator and the sample store with the README's commands, and uninstalls. */
import assert from "node:assert/strict";
import { createNamespace } from "../../harness/admission.test-kit.ts";
import { mustRun } from "../../harness/kube.test-kit.ts";
import { type Operator, RELEASE } from "../../harness/operator.test-kit.ts";
import { chooseProvider } from "../../harness/provider.test-kit.ts";
import { type Reader, shellBlocks } from "../../harness/readme.test-kit.ts";
import type { Store } from "../../harness/store.test-kit.ts";
import { becomes, NotYet, timed } from "../../harness/waiting.test-kit.ts";

/** The namespace and names that the README's install commands use. */
export const OPERATOR_NAMESPACE = "kvcluster-system";
export const SAMPLE_NAME = "store";

const [install = [], create = []] = shellBlocks("README.md", "On Kubernetes");

export async function installWithHelm(reader: Reader, operator: Operator): Promise<void> {
  const [helm = assert.fail("the README has no helm command")] = install;
  const crd = (await operator.noteDefinition()) ? ["--set", "crds.create=false"] : [];
  const images = chooseProvider() === "external" ? operator.imageFlags : [];
  await createNamespace(operator.namespace);
  await reader.type([[helm, ...crd, ...images].join(" ")]);
  await operator.isReady();
}

export async function installWithManifest(reader: Reader, operator: Operator): Promise<void> {
  const line = install.find((text) => text.startsWith("# or: "))?.slice("# or: ".length) ?? "";
  assert.match(line, /^kubectl apply /);
  await reader.type([line]);
  await operator.isReady();
}

export async function checkHelmTest({ namespace }: Operator): Promise<void> {
  const flags = ["test", RELEASE, "-n", namespace, "--timeout", "180s"];
  assert.match(await mustRun("helm", flags, { timeoutMs: 200_000 }), /Succeeded/);
}

/** What `kubectl get` prints, by column. */
function columns(table: string): Readonly<Record<string, string>> {
  const lines = table.trimEnd().split("\n");
  const at = lines.findLastIndex((line) => line.startsWith("NAME "));
  const [titles = [], values = []] = [lines[at], lines[at + 1]].map((line) => line?.split(/ +/));
  return Object.fromEntries(titles.map((title, i) => [title, values[i] ?? ""]));
}

/**
 * Creates the sample and checks `kubectl get kvc`.
 * @returns seconds until it was available
 */
export async function createSample(reader: Reader, store: Store): Promise<number> {
  const { value: printed, seconds } = await timed(() => reader.type(create));
  const shown = columns(printed);
  assert.deepEqual(Object.keys(shown), [
    "NAME",
    "READY",
    "MEMBERS",
    "LEADER",
    "VERSION",
    "SHARDS",
    "MOVE",
    "AGE",
  ]);
  await store.settles();
  // Poll, because the status can name an old leader until the operator's next check (30 s).
  const settled = await becomes(
    "kubectl names the pod that leads",
    async () => {
      const reported = columns(await reader.type(["kubectl get kvc"]));
      const { pod } = await store.leader();
      return reported["LEADER"] === pod
        ? reported
        : new NotYet(`${reported["LEADER"]} is reported, ${pod} leads`);
    },
    { withinMs: 60_000, everyMs: 2_000 },
  );
  assert.equal(settled["READY"], "3/3");
  assert.equal(settled["MEMBERS"], "3");
  assert.match(settled["VERSION"] ?? "", /^\d+\.\d+\.\d+/);
  return seconds;
}

/** `helm uninstall` must leave the store running. */
export async function uninstall(operator: Operator, store: Store): Promise<void> {
  const before = await store.uids();
  await operator.uninstall();
  assert.ok((await store.leader()).pod.length > 0);
  assert.deepEqual(await store.uids(), before);
}
