/** Observes all Kubernetes objects of one KVCluster, from the caches or with fresh reads. */

import {
  CLUSTER_LABEL,
  childNames,
  claimName,
  currentGeneration,
  INSTANCE_LABEL,
  isKVRestore,
  type KubeObject,
  type KVCluster,
  type KVRestore,
  type NeededSecret,
  namedConfigMaps,
  neededSecrets,
  type ObservedClaim,
  type ObservedSecret,
  POD_SELECTOR,
  sharedChildren,
  storeOf,
} from "../../model/index.ts";
import type { KubeView, ReadMode } from "../../reconcile/index.ts";
import type { Caches } from "../cache/caches.ts";
import type { AbsenceMemory } from "../cache/missing-pods.ts";
import type { MutationMemory } from "../cache/mutation-memory.ts";
import type { KubeConnection } from "../client/connection.ts";
import {
  at,
  isOwnedBy,
  type LiveObject,
  labelOf,
  listOf,
  recordOf,
} from "../client/decode-json.ts";
import { readObject } from "../client/objects.ts";
import { requireWhole } from "../client/oversized.ts";
import { listObjects } from "../client/page-list.ts";
import { type Resource, resources } from "../client/resources.ts";
import { readCertificates } from "../secrets/certificate-secrets.ts";
import { observeSecret } from "../secrets/generated-secrets.ts";
import type { TokenIssuer } from "../secrets/token-issuer.ts";
import { readPasswords } from "../secrets/user-secrets.ts";
import { readCertManager } from "./certificate-resource.ts";
import { observeClaim } from "./claim.ts";
import { observeKVUsers } from "./kv-users.ts";
import { observePod } from "./pod.ts";
import { readRejections } from "./rejected-pods.ts";
import { tryReplacement } from "./replacement-pod.ts";
import { readResize } from "./resize.ts";
import { observePlanPod, observeRecoveryPods, observeRestorePod } from "./restore-pod.ts";
import { observeRelatives } from "./shards.ts";
import { observeStatefulSet } from "./stateful-set.ts";

export interface ObserveParts {
  readonly connection: KubeConnection;
  readonly caches: Caches;
  readonly issuer: TokenIssuer;
  readonly mutations: MutationMemory;
  readonly absences: AbsenceMemory;
}

/** A KVCluster's Kubernetes objects, from a cache or, before an irreversible step, read afresh. */
interface Raw {
  readonly statefulSet: LiveObject | null;
  readonly pods: readonly LiveObject[];
  readonly claims: readonly LiveObject[];
  readonly children: readonly LiveObject[];
  readonly restores: readonly LiveObject[];
}

export async function observeCluster(
  parts: ObserveParts,
  cluster: KVCluster,
  mode: ReadMode,
): Promise<KubeView> {
  const { name } = cluster.metadata;
  const cached = readCaches(parts, cluster);
  const { connection } = parts;
  const [raw, { secrets, unmanaged }, { certificates, ...others }, configMaps, certManager] =
    await Promise.all([
      mode === "cached" ? cached : readFresh(connection, cluster, cached.children),
      readSecrets(connection, cluster),
      readCertificates(connection, cluster),
      readConfigMaps(connection, cluster),
      readCertManager(connection, cluster),
    ]);
  const rejectedPods = await readRejections(parts, cluster.metadata, raw);
  const pods = raw.pods.map((pod) => observePod(name, pod)).filter((pod) => pod !== null);
  const claims = await readClaims(connection, cluster, raw.claims);
  const statefulSet = raw.statefulSet === null ? null : observeStatefulSet(raw.statefulSet);
  const volumes = {
    known: raw.claims,
    generation: currentGeneration({ cluster, statefulSet, claims }),
  };
  const unmanagedClaims =
    mode === "cached" ? [] : await findUnmanagedClaims(connection, cluster, volumes);
  // Every plan that stops a pod is made again on a fresh read.
  const nodePods = raw.pods.filter(({ metadata }) => pods.some(({ uid }) => uid === metadata.uid));
  const replacementError =
    mode === "cached" ? null : await tryReplacement(connection, raw.statefulSet, nodePods);
  return {
    cluster,
    ...(await observeRelatives(parts, cluster, mode)),
    children: byKindAndName([...raw.children, ...certManager.objects]),
    mutations: parts.mutations.of(cluster.metadata),
    secrets,
    passwords: await readPasswords(connection, cluster),
    kvUsers: observeKVUsers(cluster.metadata, parts.caches.users(), parts.caches.watchNamespaces),
    unmanaged: new Set([...unmanaged, ...others.unmanaged, ...unmanagedClaims]),
    configMaps,
    statefulSet,
    pods: pods.sort((a, b) => a.ordinal - b.ordinal),
    rejectedPods,
    ...(replacementError === null ? {} : { replacementError }),
    claims: claims.toSorted((a, b) => a.ordinal - b.ordinal),
    restorePod: observeRestorePod(cluster, raw.pods),
    planPod: observePlanPod(cluster, raw.pods),
    ...(await readArchiveClaim(connection, cluster)),
    restores: restoresOf(cluster, raw.restores),
    recoveryPods: observeRecoveryPods(cluster, raw.pods),
    issuer: parts.issuer.view,
    capabilities: { ...parts.caches.capabilities, certificate: certManager.certificate },
    certificates,
  };
}

async function readClaims(
  connection: KubeConnection,
  cluster: KVCluster,
  claims: readonly LiveObject[],
): Promise<readonly ObservedClaim[]> {
  const read = async (live: LiveObject): Promise<readonly ObservedClaim[]> => {
    const claim = observeClaim(cluster, live);
    if (claim === null) return [];
    const resize = await readResize(connection, live);
    return [resize === null ? claim : { ...claim, resize }];
  };
  return (await Promise.all(claims.map(read))).flat();
}

/** Returns a cluster's KVRestores, oldest first. One that is being deleted counts as canceled. */
function restoresOf({ metadata }: KVCluster, all: readonly LiveObject[]): readonly KVRestore[] {
  return all
    .filter((one) => at(one, "spec", "cluster") === metadata.name)
    .map<unknown>(requireWhole)
    .filter(isKVRestore)
    .filter((restore) => restore.metadata.deletionTimestamp === undefined)
    .sort(
      ({ metadata: a }, { metadata: b }) =>
        a.creationTimestamp.localeCompare(b.creationTimestamp) || a.name.localeCompare(b.name),
    );
}

function readCaches({ caches }: ObserveParts, cluster: KVCluster): Raw {
  const key = { namespace: cluster.metadata.namespace, name: cluster.metadata.name };
  const children = [...caches.childrenOf(key), ...readShared(caches, cluster)];
  return {
    statefulSet: children.find((child) => isStatefulSet(child, key.name)) ?? null,
    pods: caches.podsOf(key),
    claims: caches.claimsOf(key),
    children,
    restores: caches.restoresIn(key.namespace),
  };
}

function readShared(caches: Caches, cluster: KVCluster): readonly LiveObject[] {
  const shared = sharedChildren(cluster);
  const parent = { namespace: cluster.metadata.namespace, name: storeOf(cluster).name };
  const children = shared.length === 0 ? [] : caches.childrenOf(parent);
  return children.filter(({ kind, metadata }) => shared.includes(`${kind}/${metadata.name}`));
}

async function readFresh(
  connection: KubeConnection,
  cluster: KVCluster,
  cachedChildren: readonly LiveObject[],
): Promise<Raw> {
  const { name, namespace } = cluster.metadata;
  const labelSelector = `${POD_SELECTOR},${INSTANCE_LABEL}=${name}`;
  const list = (resource: Resource): Promise<readonly LiveObject[]> =>
    listObjects(connection, { resource, namespace, labelSelector }).then(({ objects }) => objects);
  const key = { namespace, name: childNames(name).statefulSet };
  const [found, pods, claims, { objects: restores }, services] = await Promise.all([
    readObject(connection, { resource: resources.statefulSet, key }),
    list(resources.pod),
    list(resources.claim),
    listObjects(connection, { resource: resources.kvRestore, namespace, isShared: true }),
    readServices(connection, cluster),
  ]);
  // A StatefulSet that lost our label counts as missing, so the next apply restores the label.
  const statefulSet = found !== null && labelOf(found, CLUSTER_LABEL) === name ? found : null;
  const others = [
    ...cachedChildren.filter((child) => !isStatefulSet(child, name) && child.kind !== "Service"),
    ...services,
  ];
  const children = statefulSet === null ? others : [...others, statefulSet];
  return { statefulSet, pods, claims, children, restores };
}

/** Lists a cluster's own Services, and the one that a shard shares with its parent. */
async function readServices(
  connection: KubeConnection,
  cluster: KVCluster,
): Promise<readonly LiveObject[]> {
  const { name, namespace } = cluster.metadata;
  const labelSelector = `${CLUSTER_LABEL} in (${[...new Set([name, storeOf(cluster).name])]})`;
  const scope = { resource: resources.service, namespace, labelSelector };
  const { objects } = await listObjects(connection, scope);
  const shared = sharedChildren(cluster);
  return objects.filter(
    (one) =>
      labelOf(one, CLUSTER_LABEL) === name || shared.includes(`Service/${one.metadata.name}`),
  );
}

function isStatefulSet({ kind, metadata }: KubeObject, cluster: string): boolean {
  return kind === resources.statefulSet.kind && metadata.name === childNames(cluster).statefulSet;
}

function byKindAndName(children: readonly LiveObject[]): ReadonlyMap<string, KubeObject> {
  return new Map(children.map((child) => [`${child.kind}/${child.metadata.name}`, child]));
}

/** Reads the keys of the user's ConfigMaps, which aren't cached. Uses list, as get is denied. */
async function readConfigMaps(
  connection: KubeConnection,
  cluster: KVCluster,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const { namespace } = cluster.metadata;
  const names = new Set(namedConfigMaps(cluster).map(({ name }) => name));
  const found = await Promise.all(
    [...names].map((name) => {
      const fieldSelector = `metadata.name=${name}`;
      return listObjects(connection, { resource: resources.configMap, namespace, fieldSelector });
    }),
  );
  const keysOf = (object: LiveObject): readonly string[] =>
    [object["data"], object["binaryData"]].flatMap((part) => Object.keys(recordOf(part) ?? {}));
  return new Map(
    found.flatMap(({ objects }) => objects.map((one) => [one.metadata.name, keysOf(one)])),
  );
}

async function readArchiveClaim(
  connection: KubeConnection,
  { metadata: { namespace }, spec }: KVCluster,
): Promise<Pick<KubeView, "archiveClaim">> {
  const name = spec.backup?.persistentVolumeClaim?.claimName;
  if (name === undefined) return {};
  const claim = await readObject(connection, {
    resource: resources.claim,
    key: { namespace, name },
  });
  if (claim === null || claim.metadata.deletionTimestamp !== undefined) return {};
  return { archiveClaim: { accessModes: listOf(at(claim, "spec", "accessModes")) } };
}

interface FoundSecrets {
  readonly secrets: ReadonlyMap<string, ObservedSecret>;
  /** Secrets that have one of our names but aren't ours, as `KIND/NAME`. */
  readonly unmanaged: readonly string[];
}

/** Reads a cluster's Secrets one by one, because the operator may not list Secrets. */
async function readSecrets(connection: KubeConnection, cluster: KVCluster): Promise<FoundSecrets> {
  const { namespace } = cluster.metadata;
  const secrets = new Map<string, ObservedSecret>();
  const unmanaged: string[] = [];
  const read = async ({ name, key, contents }: NeededSecret): Promise<void> => {
    const target = { resource: resources.secret, key: { namespace, name } };
    const secret = await readObject(connection, target, { isConcealed: true });
    if (secret === null) return;
    // An owned Secret is deleted with the KVCluster, so it's ours even if its label was removed.
    const isOurs =
      contents === null ||
      labelOf(secret, CLUSTER_LABEL) === storeOf(cluster).name ||
      isOwnedBy(secret.metadata, storeOf(cluster).uid);
    if (isOurs) secrets.set(name, observeSecret(secret, cluster, key));
    else unmanaged.push(`${resources.secret.kind}/${name}`);
  };
  await Promise.all(neededSecrets(cluster).map(read));
  return { secrets, unmanaged };
}

/** Finds claims that lack our label but that the nodes would mount because of their names. */
async function findUnmanagedClaims(
  connection: KubeConnection,
  { metadata: { name, namespace }, spec, status }: KVCluster,
  { known, generation }: { readonly known: readonly LiveObject[]; readonly generation: number },
): Promise<readonly string[]> {
  // Check one extra claim during a move to another storage class, which adds a member.
  const length = spec.replicas + (status?.storageMove === undefined ? 0 : 1);
  const names = Array.from({ length }, (_, ordinal) => claimName(name, ordinal, generation));
  const unknown = names.filter((one) => known.every(({ metadata }) => metadata.name !== one));
  const found = await Promise.all(
    unknown.map((one) =>
      readObject(connection, { resource: resources.claim, key: { namespace, name: one } }),
    ),
  );
  return (
    found
      .filter((claim) => claim !== null)
      // Claims with this cluster's label aren't foreign: they're just newer than the claim list.
      .filter((claim) => labelOf(claim, INSTANCE_LABEL) !== name)
      .map(({ kind, metadata }) => `${kind}/${metadata.name}`)
  );
}
