/** Helpers that run each available Helm version against a Kubernetes that may be shared. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { mustRun, type Ran, run } from "../harness/kube.test-kit.ts";
import { becomes, isEstablished, NotYet } from "../harness/waiting.test-kit.ts";

export const root: string = join(import.meta.dirname, "../../..");
export const operatorChart: string = join(root, "charts/kvcluster-operator");
export const clusterChart: string = join(root, "charts/kvcluster");

/** The Helm binaries to test: the one in PATH, and $HELM3 if it's set. */
export const helms: readonly string[] = [
  "helm",
  ...(process.env["HELM3"] === undefined ? [] : [process.env["HELM3"]]),
];

function set(values: readonly string[]): string[] {
  return values.flatMap((v) => ["--set", v]);
}

/** The values without which the operator's chart renders nothing. */
export const imageValues: readonly string[] = [
  "image.repository=localhost/kvcluster/operator",
  "nodeImage.repository=localhost/kvcluster/node",
];
/** Without this flag, a Helm that was built from source renders for Kubernetes 1.20. */
const kubeVersion = ["--kube-version", "1.37.0"];

export interface Rendering {
  readonly helm: string;
  readonly chart: string;
  readonly namespace: string;
  readonly values: readonly string[];
}

export async function render(rendering: Rendering): Promise<string> {
  const { helm, chart, namespace, values } = rendering;
  const flags = ["-n", namespace, ...kubeVersion];
  const images = chart === operatorChart ? imageValues : [];
  return await mustRun(helm, [
    "template",
    "trial",
    chart,
    ...flags,
    ...set([...images, ...values]),
  ]);
}

/** The fields of an RBAC rule that the tests check. */
export interface Rule {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly verbs: readonly string[];
}

export interface Rendered {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly rules?: readonly Rule[];
}

/** Renders the RBAC objects of the operator's chart for a namespace. */
export async function renderRights(
  namespace: string,
  values: readonly string[] = [],
): Promise<readonly Rendered[]> {
  const all = ["rbac.aggregateToUserRoles=false", ...values];
  const text = await render({ helm: "helm", chart: operatorChart, namespace, values: all });
  const objects = parseAllDocuments(text).map((document): Rendered => document.toJS());
  return objects.filter(({ kind }) => /Role|^ServiceAccount/.test(kind));
}

/** Returns the error message with which Helm rejects a value. */
export async function rejection(helm: string, chart: string, value: string): Promise<string> {
  const { code, stderr } = await run(helm, [
    ...["template", "trial", chart, ...kubeVersion],
    ...["--set", value],
  ]);
  assert.notEqual(code, 0, `${helm} accepted ${value}`);
  return stderr;
}

export function kubectl(args: readonly string[], input = ""): Promise<string> {
  return mustRun("kubectl", args, { input });
}

export async function exists(what: readonly string[]): Promise<boolean> {
  const found = await kubectl(["get", ...what, "--ignore-not-found", "-o", "name"]);
  return found.trim() !== "";
}

/** Waits until the API server serves a CRD that was just applied. */
export function isServed(definition: string): Promise<void> {
  return isEstablished(definition, async () =>
    JSON.parse(await kubectl(["get", "crd", definition, "-o", "json"])),
  );
}

/** Reports whether a service account may do `verb` on `what` in a namespace, or all if null. */
export async function mayDo(
  account: string,
  [verb, what, ...flags]: readonly [string, string, ...string[]],
  namespace: string | null,
): Promise<boolean> {
  const scope = namespace === null ? ["--all-namespaces"] : ["-n", namespace];
  const question = ["auth", "can-i", verb, what, ...flags, "--as", account, ...scope];
  const ran: Ran = await run("kubectl", question);
  const response = ran.stdout.trim().split("\n").at(-1) ?? "";
  assert.match(response, /^(yes|no)( |$)/, `can-i ${verb} ${what}: ${ran.stdout}${ran.stderr}`);
  return response.startsWith("yes");
}

/** Waits for a permission, because new roles and bindings take a moment to become effective. */
export function getsRight(
  account: string,
  right: readonly [string, string, ...string[]],
  namespace: string | null,
): Promise<unknown> {
  return becomes(
    `${account} may ${right.join(" ")} in ${namespace ?? "all namespaces"}`,
    async () => (await mayDo(account, right, namespace)) || new NotYet("no"),
    { withinMs: 30_000 },
  );
}
