/** The Secrets that pods need. The operator creates its own once, and never overwrites them. */

import type { KVCluster } from "../../api/types.ts";
import { isOwnedByRetention } from "../../desired/metadata.ts";
import { keyRingSecretName } from "../../desired/pod/volumes.ts";
import { certificateSecretName, hasForeignCertificate } from "../../desired/tls.ts";
import { childLabels, paths } from "../../names.ts";
import type { Observed } from "../../observed.ts";
import { namesOf } from "../../store.ts";
import type { CreateSecretAction, KubeAction } from "../action.ts";
import { nameConflicts } from "../children/name-conflicts.ts";
import { isBeingDeleted } from "../facts/store-views.ts";
import { certificateErrors } from "./certificates.ts";
import { keyRingErrors } from "./key-rotation.ts";

type Contents = CreateSecretAction["contents"];

/** A Secret that pods mount: name, and the key in it that they need. */
export interface NeededSecret {
  readonly name: string;
  readonly key: string;
  /** What the operator puts in the Secret. Null if the user or cert-manager provides it. */
  readonly contents: Contents | null;
  /** The field of the spec that names the Secret, if the user provides it. */
  readonly namedBy?: string;
}

/** Returns the Secrets that must exist before any of the cluster's pods can start. */
export function neededSecrets(cluster: KVCluster): readonly NeededSecret[] {
  const names = namesOf(cluster);
  const isOwn = cluster.spec.encryption.secretName === undefined;
  return [
    { name: names.authSecret, key: "jwt-secret", contents: "jwtSecret" },
    {
      name: keyRingSecretName(cluster),
      key: "key-ring.json",
      contents: isOwn ? "keyRing" : null,
      namedBy: "spec.encryption.secretName",
    },
    { name: names.peerSecret, key: "peer-secret", contents: "peerSecret" },
    ...foreignCertificates(cluster),
    ...downloadSecrets(cluster),
  ];
}

/** Returns the certificate Secret that pods need, if the user or cert-manager provides it. */
function foreignCertificates(cluster: KVCluster): readonly NeededSecret[] {
  if (!hasForeignCertificate(cluster)) return [];
  const secret = { name: certificateSecretName(cluster), key: "tls.crt", contents: null };
  const isUsers = cluster.spec.tls.secretName !== undefined;
  return [isUsers ? { ...secret, namedBy: "spec.tls.secretName" } : secret];
}

/** Returns the Secrets that a backup's restore pod mounts. None once the store exists. */
function downloadSecrets({ spec, status }: KVCluster): readonly NeededSecret[] {
  const reference = spec.bootstrap.restore?.http?.authorization?.secretKeyRef;
  if (reference === undefined || status?.clusterId !== undefined) return [];
  return [{ ...reference, contents: null, namedBy: "spec.bootstrap.restore" }];
}

/**
 * Reports whether nodes may have stored values, so that a deleted Secret must not be regenerated. A
 * bound claim is evidence enough, because the status gets the cluster ID only later.
 */
function holdsData({ cluster, claims }: Observed): boolean {
  return (
    cluster.status?.clusterId !== undefined ||
    claims.some(
      (claim) =>
        (claim.phase === "Bound" || claim.savedStatus !== undefined) &&
        !isBeingDeleted(claim) &&
        claim.isEmpty !== true,
    )
  );
}

/**
 * Reports whether a missing Secret must not be regenerated, because its contents are still in use.
 * A node with a new peer secret couldn't reach the others. A new key ring would hide the loss until
 * the nodes restart, and get in the way of restoring the Secret. A backup also needs its own ring.
 */
function isIrreplaceable(observed: Observed, contents: Contents | null): boolean {
  if (contents === "keyRing") return beginsWithFile(observed.cluster) || holdsData(observed);
  const isCopy = observed.cluster.status?.copyOf !== undefined;
  return contents === "peerSecret" && holdsData(observed) && !isCopy;
}

function isUnmanaged({ unmanaged }: Observed, name: string): boolean {
  return unmanaged.has(`Secret/${name}`);
}

/** Whether the store is restored from a backup file, and so needs that file's encryption keys. */
function beginsWithFile({ spec: { bootstrap } }: KVCluster): boolean {
  return bootstrap.restore !== undefined && bootstrap.restore.archive === undefined;
}

function isToBeRestored(cluster: KVCluster): boolean {
  return beginsWithFile(cluster) && cluster.status?.clusterId === undefined;
}

export function planSecrets(observed: Observed): readonly KubeAction[] {
  const { cluster, secrets } = observed;
  return neededSecrets(cluster).flatMap(({ name, contents }): readonly KubeAction[] => {
    if (contents === null || secrets.has(name) || isUnmanaged(observed, name)) return [];
    if (isIrreplaceable(observed, contents)) return [];
    const labels = childLabels(cluster.metadata.name);
    const isOwned = isOwnedByRetention(cluster);
    return [{ type: "createSecret", name, contents, labels, isOwned }];
  });
}

/** Returns why a pod can't start now, such as a missing or invalid Secret or certificate. */
export function startErrors(observed: Observed): readonly string[] {
  const toMake = planSecrets(observed).flatMap((action) =>
    action.type === "createSecret" ? [`Secret ${action.name} is being created`] : [],
  );
  // Ignore name conflicts of volume claims, since they don't keep existing pods from restarting.
  const unmanaged = new Set([...observed.unmanaged].filter((key) => key.startsWith("Secret/")));
  return [
    ...secretErrors(observed),
    ...nameConflicts({ ...observed, unmanaged }),
    ...toMake,
    ...certificateErrors(observed),
  ];
}

/** Describes a lost Secret and how to restore it. Running nodes still have its files. */
function lossOf({ name, key, contents }: NeededSecret, cluster: KVCluster): string {
  if (contents === "peerSecret") {
    return (
      `Secret ${name}, which authenticates the nodes to each other, is missing: restore it or ` +
      `copy it from a running node (${paths.peerSecret}); until then, no pod is restarted`
    );
  }
  if (isToBeRestored(cluster)) {
    return `Secret ${name} with the backup's key ring is missing: create it with key ${key}`;
  }
  return (
    `Secret ${name} with the encryption keys is missing: restore it, or the data is unreadable ` +
    "(running nodes still have the keys; don't restart any until then)"
  );
}

/** Returns the Secret problems that keep pods from starting, with fixes. Never quotes contents. */
export function secretErrors(observed: Observed): readonly string[] {
  const { cluster, secrets } = observed;
  const errors = neededSecrets(cluster).flatMap(({ name, key, contents, namedBy }) => {
    const live = secrets.get(name);
    if (live === undefined) {
      if (contents === null && namedBy === undefined) {
        return [`Secret ${name} does not exist: waiting for cert-manager to issue the Certificate`];
      }
      if (contents === null) {
        return [`Secret ${name} of ${namedBy} is missing: create it with key ${key}`];
      }
      if (isUnmanaged(observed, name)) return [];
      return isIrreplaceable(observed, contents) ? [lossOf({ name, key, contents }, cluster)] : [];
    }
    if (!live.keys.includes(key)) return [`Secret ${name} has no key ${key}: add it`];
    return live.error === null ? [] : [`Secret ${name}: ${live.error}`];
  });
  return [...errors, ...keyRingErrors(observed)];
}
