/**
 * Finds out with a dry run whether the API server would admit the replacement of a pod. That covers
 * validation, limit ranges, pod security, admission policies, webhooks and quotas. If the dry run
 * fails for any other reason, nothing is known, and that counts as a rejection too.
 */
import type { KubeObject } from "../../model/index.ts";
import type { KubeConnection } from "../client/connection.ts";
import {
  at,
  type LiveObject,
  labelOf,
  recordOf,
  recordsOf,
  textOf,
} from "../client/decode-json.ts";
import { KubeError } from "../client/kube-error.ts";
import { validateObject } from "../client/objects.ts";
import { listObjects } from "../client/page-list.ts";
import { resources } from "../client/resources.ts";
import { findExceededQuota, fitsWithout } from "./quota.ts";

/** A little more than the default time limit of a webhook. Repairs wait for the dry run. */
const TIMEOUT_MS = 12_000;
const REVISION_LABEL = "controller-revision-hash";

/** Builds a pod as the StatefulSet controller does (`newStatefulSetPod`). */
function podOf(set: LiveObject, name: string): KubeObject {
  const { namespace, uid, name: setName } = set.metadata;
  const template = (...path: string[]) => at(set, "spec", "template", ...path);
  const claims = recordsOf(at(set, "spec", "volumeClaimTemplates"))
    .map((claim) => at(claim, "metadata", "name"))
    .map((volume) => ({ name: volume, persistentVolumeClaim: { claimName: `${volume}-${name}` } }));
  const labels = {
    ...recordOf(template("metadata", "labels")),
    [REVISION_LABEL]: textOf(at(set, "status", "updateRevision")) ?? "",
    "statefulset.kubernetes.io/pod-name": name,
    "apps.kubernetes.io/pod-index": name.slice(setName.length + 1),
  };
  // With OwnerReferencesPermissionEnforcement, blockOwnerDeletion would need another permission.
  const owner = {
    apiVersion: set.apiVersion,
    kind: set.kind,
    name: setName,
    uid,
    controller: true,
  };
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      ...recordOf(template("metadata")),
      namespace,
      name,
      labels,
      ownerReferences: [owner],
    },
    spec: {
      ...recordOf(template("spec")),
      hostname: name,
      subdomain: at(set, "spec", "serviceName"),
      volumes: [...claims, ...recordsOf(template("spec", "volumes"))],
    },
  };
}

/**
 * Returns why the replacement of one of a StatefulSet's pods would be rejected, or null.
 * @throws KubeError aborted
 */
export async function tryReplacement(
  connection: KubeConnection,
  set: LiveObject | null,
  pods: readonly LiveObject[],
): Promise<string | null> {
  const revision = at(set, "status", "updateRevision");
  const outdated = pods.filter((pod) => labelOf(pod, REVISION_LABEL) !== revision);
  const old = outdated.length > 0 ? outdated : pods;
  if (set === null || old[0] === undefined) return null;
  try {
    return await findRejection(connection, podOf(set, old[0].metadata.name), old);
  } catch (error) {
    if (!(error instanceof KubeError) || error.code === "aborted") throw error;
    return `the dry run of a new pod failed: ${error.message}`;
  }
}

async function findRejection(
  connection: KubeConnection,
  pod: KubeObject,
  old: readonly LiveObject[],
): Promise<string | null> {
  try {
    await validateObject(connection, pod, { timeoutMs: TIMEOUT_MS });
    return null;
  } catch (error) {
    const fits = error instanceof KubeError && old.every((one) => fitsWithout(error.message, one));
    if (!fits) throw error;
  }
  // Quotas are the last step of admission, but the API server reports only the first that is full.
  const scope = { resource: resources.resourceQuota, namespace: pod.metadata.namespace };
  return findExceededQuota((await listObjects(connection, scope)).objects, pod, old);
}
