/**
 * Executes a plan's Kubernetes actions. Each is idempotent: an object that already exists, or is
 * already gone, counts as success.
 */
import {
  ACCESS_ANNOTATION,
  type ApplyAction,
  CLUSTER_LABEL,
  controllerRef,
  type KubeAction,
  type KubeObject,
  type KVCluster,
  namesOf,
  type OwnerReference,
  PLAN_ANNOTATION,
  patchedMetadata,
  recoveredAnnotations,
  SUPERSEDED_LABEL,
  storeOf,
} from "../model/index.ts";
import type { KubeConnection } from "./client/connection.ts";
import {
  decodeObject,
  isOwnedBy,
  type LiveObject,
  labelOf,
  ownersOf,
} from "./client/decode-json.ts";
import { isKubeError, KubeError } from "./client/kube-error.ts";
import {
  applyObject,
  createObject,
  deleteObject,
  evictPod,
  patchObject,
  readObject,
  replaceObject,
  type Target,
  validateObject,
} from "./client/objects.ts";
import { listObjects } from "./client/page-list.ts";
import { type Resource, resourceOf, resources } from "./client/resources.ts";
import { secretObject } from "./secrets/generated-secrets.ts";

/** The actions that this file executes. Keys, passwords and certificates have their own files. */
type OwnAction = Exclude<
  KubeAction,
  { readonly type: "renewCertificates" | "rotateKey" | "deleteKeys" | "updatePassword" }
>;
type ActionOf<T extends KubeAction["type"]> = Extract<KubeAction, { readonly type: T }>;

/** An object as the operator applied it, and as the API server returned it. */
export interface Applied {
  readonly intent: KubeObject;
  readonly response: LiveObject;
}

/**
 * Executes one action.
 * @returns the applied object, or null if none
 * @throws KubeError
 */
export async function execute(
  connection: KubeConnection,
  cluster: KVCluster,
  action: OwnAction,
): Promise<Applied | null> {
  if (action.type === "apply") {
    return { intent: action.object, response: await applyChild(connection, cluster, action) };
  }
  if (action.type === "setOwned") return await setOwned(connection, cluster, action);
  await change(connection, cluster, action);
  return null;
}

async function applyChild(
  connection: KubeConnection,
  cluster: KVCluster,
  { object, overwrite, isNew }: ApplyAction,
): Promise<LiveObject> {
  const { namespace, name } = object.metadata;
  if (isNew === true) await rejectUnmanaged(connection, cluster, object);
  const target = { resource: resourceOf(object), key: { namespace, name } };
  if (overwrite !== undefined) await patchObject(connection, target, overwrite);
  return await applyObject(connection, object);
}

async function change(
  connection: KubeConnection,
  cluster: KVCluster,
  action: Exclude<OwnAction, { readonly type: "apply" | "setOwned" }>,
): Promise<void> {
  const { namespace } = cluster.metadata;
  const named = (resource: Resource, name: string): Target => ({
    resource,
    key: { namespace, name },
  });
  switch (action.type) {
    case "createSecret":
      return await createSecret(connection, cluster, action);
    case "writeShard":
      return await writeShard(connection, action);
    case "deleteChild":
    case "deleteShardObject":
      return await deleteChild(connection, action);
    case "orphanStatefulSet": {
      const target = named(resources.statefulSet, namesOf(cluster).statefulSet);
      const { uid, object } = action;
      await validateObject(connection, object);
      return await deleteObject(connection, target, { uid, propagation: "Orphan" });
    }
    case "resizeClaim": {
      const spec = { resources: { requests: { storage: action.size } } };
      await patchObject(connection, named(resources.claim, action.claim), { spec });
      return;
    }
    case "deletePod": {
      const { uid, force } = action;
      const options = force ? { uid, graceSeconds: 0 } : { uid };
      return await deleteObject(connection, named(resources.pod, action.pod), options);
    }
    case "refreshAccess":
      return await markPod(connection, named(resources.pod, action.pod), action.mark);
    case "promoteFollower":
      return await promoteFollower(connection, named(resources.pod, action.pod), action);
    case "evictPod":
      return await evictPod(connection, { namespace, name: action.pod }, action.uid);
    case "deleteClaim": {
      const { uid } = action;
      return await deleteObject(connection, named(resources.claim, action.claim), { uid });
    }
    case "writeRestoreStatus": {
      const { name, resourceVersion, status } = action;
      const { apiVersion, kind } = resources.kvRestore;
      const metadata = { namespace, name, resourceVersion };
      await applyObject(connection, { apiVersion, kind, metadata, status }, "status");
      return;
    }
    case "commitRecovery": {
      const { from, to } = action.recovered;
      const annotations = { [recoveredAnnotations.from]: from, [recoveredAnnotations.to]: to };
      const release = { uid: action.uid, owner: resources.kvRestore, metadata: { annotations } };
      return await releaseClaim(connection, named(resources.claim, action.claim), release);
    }
    case "supersedeClaim": {
      const labels = { [SUPERSEDED_LABEL]: "true" };
      const release = { uid: action.uid, owner: resources.kvCluster, metadata: { labels } };
      return await releaseClaim(connection, named(resources.claim, action.claim), release);
    }
  }
}

/** Creates or updates a shard's KVCluster. Server-side apply would keep others' spec fields. */
async function writeShard(
  connection: KubeConnection,
  { object, uid }: ActionOf<"writeShard">,
): Promise<void> {
  if (uid === null) {
    await createObject(connection, object);
    return;
  }
  const { metadata: own, spec } = object;
  const live = await readObject(connection, { resource: resources.kvCluster, key: own });
  if (live?.metadata.uid !== uid) throw new KubeError("conflict", `${own.name} was deleted`);
  const labels = { ...live.metadata.labels, ...own.labels };
  const annotations = { ...live.metadata.annotations, ...own.annotations };
  const metadata = { ...live.metadata, ...own, labels, annotations };
  await replaceObject(connection, { ...live, metadata, spec });
}

async function markPod(connection: KubeConnection, pod: Target, mark: string): Promise<void> {
  try {
    await patchObject(connection, pod, {
      metadata: { annotations: { [ACCESS_ANNOTATION]: mark } },
    });
  } catch (error) {
    if (!isKubeError(error, "notFound")) throw error;
  }
}

async function promoteFollower(
  connection: KubeConnection,
  pod: Target,
  { uid, plan }: ActionOf<"promoteFollower">,
): Promise<void> {
  await patchObject(connection, pod, {
    metadata: { uid, annotations: { [PLAN_ANNOTATION]: plan } },
  });
}

interface Release {
  readonly uid: string;
  /** The kind of owner whose references are removed from the volume claim. */
  readonly owner: Resource;
  /** Labels or annotations to add. */
  readonly metadata: object;
}

/**
 * Removes an owner reference from a volume claim and adds labels or annotations, in one write.
 * @throws KubeError conflict: the claim was deleted or changed meanwhile
 */
async function releaseClaim(
  connection: KubeConnection,
  target: Target,
  { uid, owner, metadata }: Release,
): Promise<void> {
  const live = await readObject(connection, target);
  if (live?.metadata.uid !== uid || live.metadata.deletionTimestamp !== undefined) {
    throw new KubeError("conflict", `volume claim ${target.key.name} was deleted`);
  }
  const ownerReferences = ownersOf(live.metadata).filter(({ kind }) => kind !== owner.kind);
  const { resourceVersion } = live.metadata;
  await patchObject(connection, target, {
    metadata: { ...metadata, resourceVersion, ownerReferences },
  });
}

/**
 * Guards against adopting an unrelated object of the same name, such as a user's Service. An apply
 * would take it over, and it would be deleted with the KVCluster. An object counts as ours if it
 * has either our owner reference or our labels.
 * @throws KubeError invalid: an unrelated object has the name
 */
async function rejectUnmanaged(
  connection: KubeConnection,
  cluster: KVCluster,
  object: KubeObject,
): Promise<void> {
  const { namespace, name } = object.metadata;
  const scope = { resource: resourceOf(object), namespace, fieldSelector: `metadata.name=${name}` };
  const { objects } = await listObjects(connection, scope);
  const isUnmanaged = objects.some(
    (live) =>
      !isOwnedBy(live.metadata, storeOf(cluster).uid) &&
      labelOf(live, CLUSTER_LABEL) !== cluster.metadata.name,
  );
  if (!isUnmanaged) return;
  const what = `${object.kind} ${namespace}/${name} exists and doesn't belong to this KVCluster`;
  throw new KubeError("invalid", `${what}: rename or delete one of the two`);
}

/** Creates a Secret. An existing Secret is never overwritten. */
async function createSecret(
  connection: KubeConnection,
  cluster: KVCluster,
  action: ActionOf<"createSecret">,
): Promise<void> {
  try {
    await createObject(connection, secretObject(cluster, action), { isConcealed: true });
  } catch (error) {
    if (!isKubeError(error, "alreadyExists")) throw error;
  }
}

async function deleteChild(
  connection: KubeConnection,
  { object }: ActionOf<"deleteChild" | "deleteShardObject">,
): Promise<void> {
  const { namespace, name, uid } = object.metadata;
  if (uid === undefined) {
    throw new KubeError("invalid", `${object.kind} ${name} is to be deleted, but was never seen`);
  }
  const target = { resource: resourceOf(object), key: { namespace, name } };
  await deleteObject(connection, target, { uid });
}

/**
 * Adds or removes the KVCluster's owner reference, keeps other owners, and sets labels and
 * annotations. A merge patch replaces the whole list, so the version read is a precondition.
 */
async function setOwned(
  connection: KubeConnection,
  cluster: KVCluster,
  { kind, name, isOwned }: ActionOf<"setOwned">,
): Promise<Applied | null> {
  const resource = kind === "Secret" ? resources.secret : resources.claim;
  const target = { resource, key: { namespace: cluster.metadata.namespace, name } };
  const live = await readObject(connection, target, { isConcealed: true });
  if (live === null) return null;
  // Drop all owner references to KVClusters: one to a deleted KVCluster could trigger GC.
  const others = ownersOf(live.metadata).filter(({ kind }) => kind !== resources.kvCluster.kind);
  const ownerReferences = isOwned ? [...others, ownerOf(cluster, others)] : others;
  const { resourceVersion } = live.metadata;
  const intent = patchedMetadata(cluster, live);
  const { labels = {}, annotations } = intent.metadata;
  const metadata = { resourceVersion, ownerReferences, labels, annotations };
  const response = await patchObject(connection, target, { metadata });
  return { intent, response: decodeObject(response, resource) };
}

/** Returns our owner reference. It's marked as controller only if the object has no other one. */
function ownerOf(cluster: KVCluster, others: readonly OwnerReference[]): OwnerReference {
  const { controller: _, ...plain } = controllerRef(cluster);
  return others.some(({ controller }) => controller === true) ? plain : controllerRef(cluster);
}
