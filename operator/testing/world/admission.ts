/**
 * Rules by which a real API server rejects the operator's writes: the admission plugin
 * OwnerReferencesPermissionEnforcement, with the chart's RBAC rules, and server-side apply.
 */
import { readFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { at, listOf } from "../../src/kube/client/decode-json.ts";
import { type Resource, resourceOf } from "../../src/kube/client/resources.ts";
import type { KubeObject } from "../../src/model/index.ts";
import { SimKubeError } from "./error.ts";

const rules = readFileSync(
  new URL("../../../charts/kvcluster-operator/templates/_rules.tpl", import.meta.url),
  "utf8",
);

function isGranted(verb: string, resource: string): boolean {
  const [, verbs = ""] = new RegExp(`\\[${resource}\\]\\s+verbs: \\[(.*)\\]`).exec(rules) ?? [];
  return verbs.split(", ").includes(verb);
}

/**
 * Admits a change of an existing object's owners.
 * @throws SimKubeError forbidden
 */
export function admitOwnerChange({ plural }: Resource): void {
  if (isGranted("delete", plural)) return;
  throw new SimKubeError(
    "forbidden",
    `cannot set an ownerRef on ${plural}, which you can't delete`,
  );
}

/**
 * Admits a server-side apply.
 * @throws SimKubeError forbidden, invalid
 */
export function admitApply(object: KubeObject, live: KubeObject | undefined): void {
  const owners = object.metadata.ownerReferences ?? [];
  const blocked = owners.find(
    ({ kind, blockOwnerDeletion }) =>
      blockOwnerDeletion === true && !isGranted("update", `${kind.toLowerCase()}s/finalizers`),
  );
  if (blocked !== undefined) {
    throw new SimKubeError("forbidden", `cannot set blockOwnerDeletion for a ${blocked.kind}`);
  }
  if (live === undefined) return;
  if (!isDeepStrictEqual(owners, live.metadata.ownerReferences ?? [])) {
    admitOwnerChange(resourceOf(object));
  }
  // Removing the last item of a keyed list leaves null, which a custom resource's schema rejects.
  const hasGroups = (one: KubeObject): boolean => listOf(at(one, "spec", "groups")).length > 0;
  if (hasGroups(live) && !hasGroups(object)) {
    throw new SimKubeError("invalid", "spec: Required value");
  }
}
