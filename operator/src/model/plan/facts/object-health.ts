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

/** Volume claims that are lost, unbound, or smaller than requested. */
export function findVolumeProblems({ instances, replicas }: Facts): readonly Problem[] {
  return instances.flatMap(({ claim, ordinal }) =>
    claim === null || claim.isDeleting || ordinal >= replicas ? [] : claimProblems(claim),
  );
}

function claimProblems(claim: ObservedClaim): readonly Problem[] {
  const { name, phase, requested, capacity, resizeError } = claim;
  const reason = "VolumeFailing";
  const what = `volume claim ${name}`;
  if (phase === "Lost") return [{ reason, message: `${what} has lost its PersistentVolume` }];
  if (phase === "Pending") {
    const grace = { symptom: claimUnbound(name), ms: PROVISIONED_WITHIN_MS };
    return [{ reason, message: `${what} isn't bound to a volume: check its Events`, grace }];
  }
  if (capacity === null || (compareQuantities(capacity, requested) ?? 0) >= 0) return [];
  const message = `${what} hasn't grown from ${capacity} to ${requested}`;
  const ms = resizeError === undefined ? PROVISIONED_WITHIN_MS : DEGRADED_AFTER_MS;
  const grace = { symptom: `ClaimResizing/${name}`, ms };
  return [{ reason, message: `${message}: ${resizeError ?? "check its Events"}`, grace }];
}
