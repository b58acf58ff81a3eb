/**
 * Decides when the operator rotates and deletes the keys of a key ring that it generated. The nodes
 * use a new key once all of them have it, re-encrypt all values, and report which keys they still
 * need (docs/adr/0007-key-rotation.md). A deleted key can't be recreated, so a key must never be
 * deleted on a guess.
 */

import { whyKept } from "@kvcluster/protocol";
import type { EncryptionStatus } from "../../api/types.ts";
import { keyRingSecretName } from "../../desired/pod/volumes.ts";
import { podName } from "../../names.ts";
import type { Observed, ObservedClaim, ObservedKeyRing, ReportedKeys } from "../../observed.ts";
import { durationMs, formatTime, parseTime } from "../../time.ts";
import type { KubeAction } from "../action.ts";
import { mayArchiveNeed } from "../archive/report.ts";
import { storeViewsOf } from "../facts/store-views.ts";
import { deletionCommand } from "../facts/volumes.ts";
import { DEGRADED_AFTER_MS } from "../limits.ts";
import type { Problem } from "../status/condition.ts";

/** Nodes accept 256 keys. The rest is reserved for manual rotations. */
export const RING_KEYS_MAX = 200;

function keyRingOf({ cluster, secrets }: Observed): ObservedKeyRing | null {
  return secrets.get(keyRingSecretName(cluster))?.keyRing ?? null;
}

/** The keys that the leader reports. Null if unknown. */
function reportedKeysOf(observed: Observed): ReportedKeys | null {
  const { leaderView } = storeViewsOf(observed);
  if (leaderView === null) return null;
  const leader = observed.nodes.find(
    (node) => node.type === "responded" && node.status === leaderView,
  );
  return leader?.type === "responded" ? (leader.keys ?? null) : null;
}

/** Reports whether all nodes have confirmed that they no longer need a key. */
function isUnneeded(reported: ReportedKeys | null, ring: ObservedKeyRing, id: string): boolean {
  return (
    reported !== null &&
    reported.sealingKey === ring.active &&
    id !== ring.active &&
    reported.needs.some((key) => key.id === id && key.neededBy.length === 0)
  );
}

/** Returns the next `status.encryption`, or undefined if keys aren't rotated. */
export function encryptionStatusOf(observed: Observed): EncryptionStatus | undefined {
  const { cluster, now } = observed;
  if (cluster.spec.encryption.rotateEvery === undefined) return undefined;
  const before = cluster.status?.encryption;
  const ring = keyRingOf(observed);
  if (ring === null) return before;
  const reported = reportedKeysOf(observed);
  const olderKeys = ring.keys
    .filter((id) => id !== ring.active)
    .map((id) => {
      const known = before?.olderKeys.find((key) => key.id === id)?.unneededSince;
      const since = known ?? (isUnneeded(reported, ring, id) ? formatTime(now) : undefined);
      return { id, ...(since === undefined ? {} : { unneededSince: since }) };
    });
  return { activeKey: ring.active, activeSince: activeSinceOf(observed, ring), olderKeys };
}

/** Returns when the active key became active. For the first key, that's the Secret's creation. */
function activeSinceOf({ cluster, now }: Observed, ring: ObservedKeyRing): string {
  const before = cluster.status?.encryption;
  if (before?.activeKey === ring.active) return before.activeSince;
  const isFirst = before === undefined && ring.keys.length === 1;
  return formatTime(isFirst ? ring.createdAt : now);
}

function isDue(since: string | undefined, duration: string | undefined, now: number): boolean {
  const begin = since === undefined ? null : parseTime(since);
  return begin !== null && duration !== undefined && now - begin >= durationMs(duration);
}

/** Plans at most one change of the key ring, and none while a rotation is running. */
export function planKeyRotation(observed: Observed): readonly KubeAction[] {
  const { cluster, now } = observed;
  const { rotateEvery, deleteOldKeysAfter } = cluster.spec.encryption;
  const status = encryptionStatusOf(observed);
  const ring = keyRingOf(observed);
  const reported = reportedKeysOf(observed);
  if (status === undefined || ring === null || whyUnmanaged(observed, ring) !== null) return [];
  const isSettled = status.olderKeys.every(({ id }) => isUnneeded(reported, ring, id));
  if (!isSettled || reported?.sealingKey !== ring.active) return [];
  const change = { secret: keyRingSecretName(cluster), activeKey: ring.active };
  const claims = silentClaims(observed).map(({ name }) => name);
  const old = status.olderKeys.filter(({ id, unneededSince }) => {
    const neededBy = [...claims, ...(mayArchiveNeed(observed, id) ? ["the archive"] : [])];
    return (
      isDue(unneededSince, deleteOldKeysAfter, now) && whyKept({ type: "key", neededBy }) === null
    );
  });
  if (old.length > 0) return [{ type: "deleteKeys", ...change, keys: old.map(({ id }) => id) }];
  const isBelowLimit = ring.keys.length < RING_KEYS_MAX;
  const isOld = isDue(status.activeSince, rotateEvery, now);
  return isBelowLimit && isOld ? [{ type: "rotateKey", ...change }] : [];
}

/** Returns the claims of all shards that no member uses, so that no node reports their keys. */
function silentClaims(observed: Observed): readonly ObservedClaim[] {
  const { cluster, claims, inactiveClaims = [], shards = [] } = observed;
  const { members: own = [] } = storeViewsOf(observed).leaderView ?? cluster.status ?? {};
  const groups = [
    { name: cluster.metadata.name, members: own, claims },
    ...shards.map(({ cluster: shard, claims }) => ({
      name: shard?.metadata.name ?? "",
      members: shard?.spec.shardOf?.leaving ? [] : (shard?.status?.members ?? []),
      claims,
    })),
  ];
  const unused = groups.flatMap(({ name, members, claims }) =>
    claims.filter(
      ({ ordinal, isSuperseded }) =>
        isSuperseded || members.every((one) => one.name !== podName(name, ordinal)),
    ),
  );
  return [...inactiveClaims, ...unused].filter((one) => !one.isDeleting && !one.isUnprovisioned);
}

/** Reports old encryption keys that are due for deletion, but are kept for unused claims. */
export function findKeptKeys(observed: Observed): readonly Problem[] {
  const { cluster, now } = observed;
  const due = cluster.status?.encryption?.olderKeys.find(({ unneededSince }) =>
    isDue(unneededSince, cluster.spec.encryption.deleteOldKeysAfter, now),
  );
  if (due === undefined) return [];
  const claims = silentClaims(observed);
  const why = whyKept({ type: "key", neededBy: claims.map(({ name }) => name) });
  if (why === null) return [];
  const remedy = `To give their data up: ${deletionCommand(cluster, claims)}`;
  const message = `encryption key ${due.id} is kept, because ${why}. ${remedy}`;
  return [{ reason: "DataKept", message, grace: { symptom: "KeyKept", ms: DEGRADED_AFTER_MS } }];
}

/** Returns why the operator must not change a key ring, or null if it may. */
function whyUnmanaged({ cluster }: Observed, ring: ObservedKeyRing): string | null {
  const secret = `Secret ${keyRingSecretName(cluster)}`;
  const remedy = "rotate them manually, and remove spec.encryption.rotateEvery";
  if (ring.isWrapped) {
    return `${secret} has keys of a key service, which the operator can't rotate: ${remedy}`;
  }
  if (ring.controller === undefined) return null;
  // Don't rotate keys in a Secret of another controller, which could remove a key in use.
  return `${secret} is managed by ${ring.controller}, which would remove new keys: ${remedy}`;
}

/** Returns errors that explain why the requested rotation of encryption keys can't happen. */
export function keyRotationErrors(observed: Observed): readonly string[] {
  const { cluster } = observed;
  const ring = keyRingOf(observed);
  if (ring === null || cluster.spec.encryption.rotateEvery === undefined) return [];
  const secret = `Secret ${keyRingSecretName(cluster)}`;
  const foreign = whyUnmanaged(observed, ring);
  if (foreign !== null) return [foreign];
  if (ring.keys.length < RING_KEYS_MAX) return [];
  return [
    `${secret} has ${ring.keys.length} encryption keys, so rotation has stopped: set ` +
      "spec.encryption.deleteOldKeysAfter, or delete those that no backup needs. " +
      "An archive needs its keys for as long as spec.backup.retention says",
  ];
}

/** Why a node that starts now couldn't read the stored values. */
export function keyRingErrors(observed: Observed): readonly string[] {
  const { cluster } = observed;
  const ring = keyRingOf(observed);
  if (ring === null) return [];
  const secret = `Secret ${keyRingSecretName(cluster)}`;
  if (ring.isWrapped && cluster.spec.encryption.keyServiceSocket === undefined) {
    return [`${secret} has keys of a key service: set spec.encryption.keyServiceSocket`];
  }
  const leader = storeViewsOf(observed).leaderView?.node.name ?? "";
  // Report only missing encryption keys that the leader needs. Others' needs may be outdated.
  const lost = (reportedKeysOf(observed)?.needs ?? [])
    .filter(({ id, neededBy }) => neededBy.includes(leader) && !ring.keys.includes(id))
    .map(({ id }) => id);
  if (lost.length === 0) return [];
  return [
    `${secret} lacks ${lost.join(", ")}, which stored values need: restore a copy that has it ` +
      "(running nodes still have it; don't restart any until then)",
  ];
}
