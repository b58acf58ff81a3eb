/** Runs the commands of every page in docs/operations. PAGES="tls runbooks/" selects pages. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createNamespace } from "../harness/admission.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import { API } from "../harness/store.test-kit.ts";
import type { Application } from "./application.test-kit.ts";
import { type Action, parsePage, type Start, variantsOf } from "./page.test-kit.ts";
import { PageRun } from "./page-run.test-kit.ts";
import { createStore, requireNoOtherStores } from "./steps.test-kit.ts";

const directory = join(import.meta.dirname, "../../../docs/operations");
const PAGE_MS = 30 * 60_000;
const stage = setStage("docs", { withOperator: false });

let hasOperator = false;
/** The sample application, kept for the next docs page if no page has changed its store. */
let reusable: Application | null = null;

async function emptyNamespace(): Promise<void> {
  const { kube, namespace } = stage();
  const remove = ["-n", namespace, "delete", "--all", "--timeout=180s"];
  const options = { timeoutMs: 200_000 };
  if ((await kube.find(API)) !== null) {
    const { resources } = await kube.get<{ resources: { name: string }[] }>(API);
    const kinds = resources.filter(({ name }) => !name.includes("/")).map(({ name }) => name);
    await kube.kubectl([...remove, kinds.join(",")], options);
  }
  await kube.kubectl([...remove, "statefulset,deployment,cronjob,job"], options);
  await kube.kubectl([...remove, "pod", "--grace-period=1"], options);
  await kube.kubectl([...remove, "pvc,secret,configmap"], options);
}

/** Removes the operator and its CRDs, for a page that installs them for all namespaces. */
async function removeOperator(run: PageRun): Promise<void> {
  const { kube, operator } = stage();
  await requireNoOtherStores(run);
  hasOperator = false;
  await operator.removeRelease();
  await operator.forgetRights();
  await kube.kubectl(["delete", "namespace", operator.namespace, "--ignore-not-found"]);
  await kube.kubectl(["delete", "--ignore-not-found", "-f", join(directory, "../../crds")]);
  await createNamespace(operator.namespace);
}

async function prepare(run: PageRun, start: Start): Promise<void> {
  run.application = start === "store" ? reusable : null;
  reusable = null;
  if (run.application !== null) return;
  await emptyNamespace();
  if (start === "nothing") return await removeOperator(run);
  if (!hasOperator) {
    const { operator, namespace } = stage();
    await operator.install(["--set", `watchNamespaces={${namespace}}`]);
    hasOperator = true;
  }
  if (start === "store") await createStore(run);
}

async function runPage(t: TestContext, start: Start, actions: readonly Action[]): Promise<void> {
  const run = await PageRun.open(stage());
  t.after(() => run.workspace.close());
  await prepare(run, start);
  const store = stage().store("store");
  const created = start === "store" ? (await store.resource()).metadata : null;
  for (const action of actions) {
    if (action.type === "skip") t.diagnostic(`line ${action.line} is not run: ${action.reason}`);
    await run.perform(action).catch((cause: Error) => {
      throw new Error(`${t.name}, line ${action.line}: ${cause.message}`, { cause });
    });
  }
  await run.checkOutcome();
  if (created === null || actions.some(({ type }) => type === "outage")) return;
  const { uid, generation } = (await store.resource()).metadata;
  if (uid === created.uid && generation === created.generation) reusable = run.application;
}

const words = (process.env["PAGES"] ?? "").split(" ").filter((word) => word !== "");
const paths = globSync("**/*.md", { cwd: directory }).sort();
for (const word of words) {
  assert.ok(
    paths.some((path) => path.includes(word)),
    `PAGES: no page has "${word}" in its path`,
  );
}
const pages = paths
  .filter((path) => words.length === 0 || words.some((word) => path.includes(word)))
  .map((path) => ({ path, ...parsePage(readFileSync(join(directory, path), "utf8")) }))
  // Pages that install the operator come last, so that the others share one installation.
  .sort((a, b) => Number(a.start === "nothing") - Number(b.start === "nothing"));

for (const page of pages) {
  for (const [variant, actions] of variantsOf(page)) {
    test(`${page.path} ${variant}`.trim(), { timeout: PAGE_MS }, async (t) => {
      assert.deepEqual(page.problems, []);
      await runPage(t, page.start, actions);
    });
  }
}
