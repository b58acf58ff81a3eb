/**
 * Operations on single Kubernetes objects: get, server-side apply, create, patch and delete. Every
 * body is sent unmodified, under one field manager.
 */
import { FIELD_MANAGER, type KubeObject } from "../../model/index.ts";
import type { KubeConnection, KubeRequest } from "./connection.ts";
import type { LiveObject } from "./decode-json.ts";
import { isKubeError } from "./kube-error.ts";
import { decodeItem } from "./page-list.ts";
import { pathOf, type Resource, resourceOf, resources } from "./resources.ts";

export interface ObjectKey {
  readonly namespace: string;
  readonly name: string;
}

/** Identifies one Kubernetes object by its resource, namespace and name. */
export interface Target {
  readonly resource: Resource;
  readonly key: ObjectKey;
}

export type CallOptions = Pick<KubeRequest, "signal" | "retriesMax" | "timeoutMs" | "isConcealed">;

export interface DeleteOptions {
  /** The uid of the object to delete, so that a newer object of the same name is kept. */
  readonly uid: string;
  readonly propagation?: "Background" | "Orphan";
  /** The grace period. 0 doesn't wait for the kubelet. Defaults to the object's own. */
  readonly graceSeconds?: number;
}

const APPLY = "application/apply-patch+yaml";
const MERGE_PATCH = "application/merge-patch+json";

/** Reads an object's latest state (no resourceVersion). Returns null if it doesn't exist. */
export async function readObject(
  connection: KubeConnection,
  target: Target,
  options: CallOptions = {},
): Promise<LiveObject | null> {
  const path = pathOf(target.resource, target.key);
  try {
    const response = await connection.request({ method: "GET", path, ...options });
    return decode(target.resource, response);
  } catch (error) {
    if (isKubeError(error, "notFound")) return null;
    throw error;
  }
}

/**
 * Server-side applies a complete object, taking over fields that others set, and returns the
 * result. A `resourceVersion` in its metadata is a precondition. The YAML content type is correct
 * because JSON is YAML.
 * @throws KubeError conflict: the live object has another version
 */
export async function applyObject(
  connection: KubeConnection,
  intent: KubeObject,
  subresource?: "status",
): Promise<LiveObject> {
  const resource = resourceOf(intent);
  const { namespace, name } = intent.metadata;
  const instance = { namespace, name, ...(subresource === undefined ? {} : { subresource }) };
  const response = await connection.request({
    method: "PATCH",
    path: pathOf(resource, instance),
    query: { fieldManager: FIELD_MANAGER, force: "true" },
    contentType: APPLY,
    body: intent,
  });
  return decode(resource, response);
}

/**
 * Creates an object.
 * @throws KubeError alreadyExists
 */
export async function createObject(
  connection: KubeConnection,
  object: KubeObject,
  options: CallOptions = {},
): Promise<LiveObject> {
  const resource = resourceOf(object);
  const response = await connection.request({
    method: "POST",
    path: pathOf(resource, { namespace: object.metadata.namespace }),
    query: { fieldManager: FIELD_MANAGER },
    body: object,
    ...options,
  });
  return decode(resource, response);
}

/**
 * Dry-runs the creation of an object, including webhooks. An existing object of that name doesn't
 * matter, because the API server checks for it last.
 * @throws KubeError invalid, forbidden
 */
export async function validateObject(
  connection: KubeConnection,
  object: KubeObject,
  options: CallOptions = {},
): Promise<void> {
  const path = pathOf(resourceOf(object), { namespace: object.metadata.namespace });
  const query = { fieldManager: FIELD_MANAGER, dryRun: "All" };
  try {
    await connection.request({ method: "POST", path, query, body: object, ...options });
  } catch (error) {
    if (!isKubeError(error, "alreadyExists")) throw error;
  }
}

/**
 * Replaces an object, with its resourceVersion as a precondition.
 * @throws KubeError conflict
 */
export async function replaceObject(
  connection: KubeConnection,
  object: LiveObject,
  options: CallOptions = {},
): Promise<LiveObject> {
  const resource = resourceOf(object);
  const { namespace, name } = object.metadata;
  const response = await connection.request({
    method: "PUT",
    path: pathOf(resource, { namespace, name }),
    query: { fieldManager: FIELD_MANAGER },
    body: object,
    ...options,
  });
  return decode(resource, response);
}

/** JSON merge patch (RFC 7386): lists are replaced whole, null removes a field. */
export async function patchObject(
  connection: KubeConnection,
  target: Target,
  patch: Readonly<Record<string, unknown>>,
): Promise<unknown> {
  return await connection.request({
    method: "PATCH",
    path: pathOf(target.resource, target.key),
    query: { fieldManager: FIELD_MANAGER },
    contentType: MERGE_PATCH,
    body: patch,
    // The response contains the whole Secret, so an error about the response could leak it.
    isConcealed: target.resource.kind === "Secret",
  });
}

/**
 * Deletes the object with this name and uid. Succeeds if it's already deleted.
 * @throws KubeError conflict if another object has the name now
 */
export async function deleteObject(
  connection: KubeConnection,
  target: Target,
  options: DeleteOptions,
): Promise<void> {
  const { uid, propagation = "Background", graceSeconds } = options;
  const body = {
    apiVersion: "v1",
    kind: "DeleteOptions",
    preconditions: { uid },
    propagationPolicy: propagation,
    ...(graceSeconds === undefined ? {} : { gracePeriodSeconds: graceSeconds }),
  };
  const path = pathOf(target.resource, target.key);
  try {
    await connection.request({ method: "DELETE", path, body });
  } catch (error) {
    if (!isKubeError(error, "notFound")) throw error;
  }
}

/**
 * Evicts the pod with this name and uid, respecting its PodDisruptionBudget as a node drain does.
 * Succeeds if the pod is already deleted.
 * @throws KubeError disruptionBudget: the budget forbids it; conflict: another pod has the name
 */
export async function evictPod(
  connection: KubeConnection,
  { namespace, name }: ObjectKey,
  uid: string,
): Promise<void> {
  const body = {
    apiVersion: resources.podDisruptionBudget.apiVersion,
    kind: "Eviction",
    metadata: { namespace, name },
    deleteOptions: { preconditions: { uid } },
  };
  const path = pathOf(resources.pod, { namespace, name, subresource: "eviction" });
  try {
    await connection.request({ method: "POST", path, body });
  } catch (error) {
    if (!isKubeError(error, "notFound")) throw error;
  }
}

function decode(resource: Resource, response: unknown): LiveObject {
  return decodeItem({ resource }, response);
}
