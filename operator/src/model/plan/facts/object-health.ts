/**
 * What Kubernetes reports about the objects that the operator owns. An object can match its intent
 * and still not work: a load balancer gets no address, or a volume never grows.
 */

import { isJsonObject, valueAt } from "../../desired/json.ts";
import type { KubeObject } from "../../kube-object.ts";
import { childLabels, INSTANCE_LABEL, ports, STORE_LABEL } from "../../names.ts";
import type { Observed, ObservedClaim } from "../../observed.ts";
import { compareQuantities } from "../../quantity.ts";
import { namesOf, sharedChildren, storeLabels } from "../../store.ts";
import { DEGRADED_AFTER_MS, PROVISIONED_WITHIN_MS, stallsAfterMs } from "../limits.ts";
import type { Problem } from "../status/condition.ts";
import type { Facts } from "./facts.ts";
import { claimUnbound } from "./symptoms.ts";

/** Why the Service for clients can't reach the pods. Returns null if it can. */
export function whyUnroutable(observed: Observed): string | null {
  return serviceError(observed, namesOf(observed.cluster).clientService);
}

function serviceError({ cluster, children }: Observed, name: string): string | null {
  const service = children.get(`Service/${name}`);
  if (service === undefined) return `Service ${name} is missing`;
  const { statefulSet } = namesOf(cluster);
  const template = valueAt(children.get(`StatefulSet/${statefulSet}`), "spec", "template");
  const labels = valueAt(template, "metadata", "labels") ?? {
    ...childLabels(cluster.metadata.name),
    ...storeLabels(cluster),
  };
  const selector = valueAt(service, "spec", "selector");
  const selectsPods =
    isJsonObject(selector) &&
    (selector[STORE_LABEL] ?? selector[INSTANCE_LABEL]) !== undefined &&
    Object.entries(selector).every(([label, value]) => valueAt(labels, label) === value);
  if (!selectsPods) return `the selector of Service ${name} doesn't match the cluster's pods`;
  const hasPort = listAt(service, "spec", "ports").some((port) => {
    const target = valueAt(port, "targetPort");
    return valueAt(port, "port") === ports.http && (target === "http" || target === ports.http);
  });
  return hasPort ? null : `Service ${name} doesn't forward port ${ports.http} to the nodes`;
}

function listAt(object: KubeObject, ...path: readonly string[]): readonly unknown[] {
  const value = valueAt(object, ...path);
  return Array.isArray(value) ? value : [];
}

/** Finds problems in a KVCluster's child objects other than pods, volume claims and Secrets. */
export function findObjectProblems(observed: Observed): readonly Problem[] {
  const { clientService, headlessService } = namesOf(observed.cluster);
  const services = [clientService, headlessService].flatMap((name): readonly Problem[] => {
    const message = serviceError(observed, name);
    if (message === null) return [];
    const grace = { symptom: `Unroutable/${name}`, ms: DEGRADED_AFTER_MS };
    return [{ reason: "ObjectFailing", message, grace, stallsAfterMs: stallsAfterMs.rejected }];
  });
  const others = [...observed.children].flatMap(([key, object]): readonly Problem[] => {
    const error = objectError(object);
    if (error === null || sharedChildren(observed.cluster).includes(key)) return [];
    const message = `${object.kind} ${object.metadata.name} ${error}`;
    const grace = { symptom: `ObjectFailing/${key}`, ms: PROVISIONED_WITHIN_MS };
    return [{ reason: "ObjectFailing", message, grace }];
  });
  return [...services, ...others.toSorted((a, b) => a.message.localeCompare(b.message))];
}

function objectError(object: KubeObject): string | null {
  if (object.metadata.deletionTimestamp !== undefined) {
    return "is stuck in deletion, so it can't be updated or recreated: check its finalizers";
  }
  const isBalancer = valueAt(object, "spec", "type") === "LoadBalancer";
  if (isBalancer && listAt(object, "status", "loadBalancer", "ingress").length === 0) {
    return "has no load balancer address: check its Events";
  }
  const failed = listAt(object, "status", "conditions").find(
    (condition) => valueAt(condition, "reason") === "SyncFailed",
  );
  if (failed !== undefined) return `blocks all evictions: ${valueAt(failed, "message")}`;
  const seen = valueAt(object, "status", "observedGeneration");
  const isBehind =
    typeof seen === "number" && seen < Number(valueAt(object, "metadata", "generation"));
  return isBehind ? "was changed, and its controller hasn't reacted" : null;
}

function claimsInUse({ instances, replicas }: Facts): readonly ObservedClaim[] {
  return instances.flatMap(({ claim, ordinal }) =>
    claim === null || claim.isDeleting || ordinal >= replicas ? [] : [claim],
  );
}

/** Volume claims that are lost, unbound, or smaller than requested. */
export function findVolumeProblems(facts: Facts): readonly Problem[] {
  return claimsInUse(facts).flatMap((claim) => claimProblems(claim, facts.spec.storage.size));
}

/** Describes each volume that still has to grow to `spec.storage.size`. */
export function describeGrowingVolumes(facts: Facts): readonly string[] {
  return claimsInUse(facts)
    .filter((claim) => isBelow(claim, claim.requested) && isBelow(claim, facts.spec.storage.size))
    .map(describeGrowth);
}

function isBelow({ capacity }: ObservedClaim, size: string): boolean {
  return capacity !== null && (compareQuantities(capacity, size) ?? 0) < 0;
}

/** What an expansion without an error waits for, by its stage. */
const awaited = {
  unstarted: "no controller has started to expand it",
  volume: "waiting for the storage provider",
  fileSystem:
    "waiting for the kubelet to expand the file system; " +
    "restart the pod if the driver can't do that while the volume is in use",
  infeasible: "see its Events",
} as const;

function describeGrowth({ name, capacity, requested, resize }: ObservedClaim): string {
  const verb = resize?.stage === "infeasible" ? "can't grow" : "hasn't grown";
  const why = resize?.error ?? awaited[resize?.stage ?? "unstarted"];
  return `volume claim ${name} ${verb} from ${capacity} to ${requested}: ${why}`;
}

function claimProblems(claim: ObservedClaim, size: string): readonly Problem[] {
  const { name, phase, requested, resize } = claim;
  const reason = "VolumeFailing";
  const what = `volume claim ${name}`;
  if (phase === "Lost") return [{ reason, message: `${what} has lost its PersistentVolume` }];
  if (phase === "Pending") {
    const grace = { symptom: claimUnbound(name), ms: PROVISIONED_WITHIN_MS };
    return [{ reason, message: `${what} isn't bound to a volume: check its Events`, grace }];
  }
  if (!isBelow(claim, requested)) return [];
  const isFinal = resize?.stage === "infeasible";
  // Kubernetes retries other errors, and a single one, such as a write conflict, is normal.
  const patienceMs = resize?.error === undefined ? PROVISIONED_WITHIN_MS : DEGRADED_AFTER_MS;
  const grace = { symptom: `ClaimResizing/${name}`, ms: isFinal ? 0 : patienceMs };
  // If the spec's size was set back, the claim keeps its request, but doesn't block the spec.
  const stall = { stallsAfterMs: isFinal ? stallsAfterMs.rejected : stallsAfterMs.slow };
  return [{ reason, message: describeGrowth(claim), grace, ...(isBelow(claim, size) && stall) }];
}
