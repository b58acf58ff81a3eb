/** What the store reports about its archive, and what the operator concludes from it. */
import type { BackupStatus } from "@kvcluster/protocol";
import type { KVCluster } from "../../api/types.ts";
import type { Observed } from "../../observed.ts";
import { hasSharding } from "../../store.ts";
import { storeViewsOf } from "../facts/store-views.ts";

/** Returns the store's backup status, or null if the store hasn't reported it. */
export function backupReportOf(observed: Observed): BackupStatus | null {
  const { leaderView } = storeViewsOf(observed);
  const responses = observed.nodes.filter((node) => node.type === "responded");
  return responses.find(({ status }) => status !== null && status === leaderView)?.backup ?? null;
}

/** Whether an archived object may need an encryption key. If that is unknown, it may. */
export function mayArchiveNeed(observed: Observed, key: string): boolean {
  const report = backupReportOf(observed);
  if (report === null) return true;
  const { restore, recoveredFrom } = observed.cluster.status ?? {};
  // After a restore or recovery, inherited backups may need encryption keys that aren't listed.
  const hasAncestor =
    report.parent !== null || restore?.mode === "Restore" || recoveredFrom !== undefined;
  return report.shards.some(
    ({ keysNeeded, isEnabled, isListed, hasKeyRecovery }) =>
      keysNeeded.includes(key) || (isEnabled && (!isListed || (hasAncestor && !hasKeyRecovery))),
  );
}

/** Why nodes couldn't start with `spec.backup`. Returns null if they can. */
export function whyBackupIsUnusable({ cluster, archiveClaim }: Observed): string | null {
  const { backup, replicas } = cluster.spec;
  if (backup?.persistentVolumeClaim === undefined) return null;
  const claim = `claim ${backup.persistentVolumeClaim.claimName} of spec.backup`;
  if (archiveClaim === undefined) return `${claim} is missing or being deleted: create it`;
  const isShared = replicas > 1 || hasSharding(cluster) || cluster.spec.shardOf !== undefined;
  const isUsable = !isShared || archiveClaim.accessModes.includes("ReadWriteMany");
  return isUsable ? null : `all nodes mount ${claim}: use one with the mode ReadWriteMany`;
}

/** Drops an unusable `spec.backup` from a KVCluster, so that its nodes can still start. */
export function withUsableBackup(observed: Observed, cluster: KVCluster): KVCluster {
  if (whyBackupIsUnusable(observed) === null) return cluster;
  const { backup: _, ...spec } = cluster.spec;
  return { ...cluster, spec };
}
