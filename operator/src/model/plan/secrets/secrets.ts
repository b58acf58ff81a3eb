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
  /** null: of the user or cert-manager. The operator never makes, changes or owns it. */
  readonly contents: Contents | null;
  /** The field of the spec that names it, if it is the user's own. */
  readonly namedBy?: string;
}

/** Every Secret without which no pod starts. */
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

/** Certificates that the operator doesn't issue. `certificates.ts` handles the others. */
function foreignCertificates(cluster: KVCluster): readonly NeededSecret[] {
  if (!hasForeignCertificate(cluster)) return [];
  const secret = { name: certificateSecretName(cluster), key: "tls.crt", contents: null };
  const isUsers = cluster.spec.tls.secretName !== undefined;
  return [isUsers ? { ...secret, namedBy: "spec.tls.secretName" } : secret];
}

/** What the pod that restores a backup mounts; not needed once the store exists. */
function downloadSecrets({ spec, status }: KVCluster): readonly NeededSecret[] {
  const reference = spec.bootstrap.restore?.http?.authorization?.secretKeyRef;
  if (reference === undefined || status?.clusterId !== undefined) return [];
  return [{ ...reference, contents: null, namedBy: "spec.bootstrap.restore" }];
}

/**
 * Nodes may have begun to store values. The cluster's ID says so later, and a cache later still: a
 * Secret that is deleted right after the start must not be made again.
 */
function holdsData({ cluster, claims }: Observed): boolean {
  return (
    cluster.status?.clusterId !== undefined ||
    claims.some(
      (claim) => claim.phase === "Bound" && !isBeingDeleted(claim) && claim.isEmpty !== true,
    )
  );
}

/**
 * Whether a Secret of ours must not be made again because the one that is gone is still in use. A
 * node that started with another peer secret could not reach the others. A new key ring would look
 * as if all were well until the nodes restart, and the way back, a restore of the Secret, would be
 * taken; a backup needs the one that it was made with.
 */
function isIrreplaceable(observed: Observed, contents: Contents | null): boolean {
  if (contents === "keyRing") return beginsWithFile(observed.cluster) || holdsData(observed);
  return contents === "peerSecret" && holdsData(observed);
}

function isUnmanaged({ unmanaged }: Observed, name: string): boolean {
  return unmanaged.has(`Secret/${name}`);
}

/** An archive brings its own keys, so its store can have a new key ring. */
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

/** As `secretErrors`, and those that the operator has still to make. */
export function startErrors(observed: Observed): readonly string[] {
  const toMake = planSecrets(observed).flatMap((action) =>
    action.type === "createSecret" ? [`Secret ${action.name} is being created`] : [],
  );
  // A claim of others is in the way of a new node, not of one that restarts.
  const unmanaged = new Set([...observed.unmanaged].filter((key) => key.startsWith("Secret/")));
  return [
    ...secretErrors(observed),
    ...nameConflicts({ ...observed, unmanaged }),
    ...toMake,
    ...certificateErrors(observed),
  ];
}

/** Nodes that run keep the files of a Secret that is gone. */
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

/** What keeps pods from starting, with the remedy. Never what is in a Secret. */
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
