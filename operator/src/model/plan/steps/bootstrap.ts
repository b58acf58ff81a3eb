/**
 * Creates the store, once, at ordinal 0. There must be no sign of an earlier store, and every node
 * must have reported that it is blank. A single node that has an identity or doesn't respond
 * prevents it.
 */

import { SAVED_STATUS_ANNOTATION } from "../../names.ts";
import { archiveAdvice } from "../archive/advice.ts";
import { mayStartBlank } from "../archive/restore.ts";
import type { Facts } from "../facts/facts.ts";
import { describeInstance } from "../facts/instances.ts";
import { isBeingDeleted } from "../facts/store-views.ts";
import { event, type Step } from "./step.ts";

export const bootstrap: Step = (facts) => {
  const { cluster, clusterId, replicas, instances, conflictingIds, restore } = facts;
  if (clusterId !== null || conflictingIds.length > 0 || replicas === 0) return null;
  if (restore !== null) return null;
  const remembered = cluster.status?.members?.length ?? 0;
  if (remembered > 0) {
    const message = `status.members has ${remembered} members and status.clusterId is missing`;
    return { type: "blocked", reason: "Bootstrapping", message, event: "DataLost" };
  }
  const needed = Array.from({ length: replicas }, (_, ordinal) => ordinal);
  const awaited = needed.flatMap((ordinal) => whyAwaited(facts, ordinal));
  if (awaited.length > 0) {
    return { type: "wait", reason: "Bootstrapping", message: `waiting: ${awaited.join("; ")}` };
  }
  const { shardOf } = cluster.spec;
  if (shardOf?.joined === true) {
    const message =
      `all nodes are blank, but store ${shardOf.name} has this shard. Put its volumes back, or ` +
      (archiveAdvice(cluster) ?? "restore a backup into a new KVCluster");
    return { type: "blocked", reason: "Bootstrapping", message, event: "DataLost" };
  }
  if (facts.inheritedId !== null) {
    const claims = instances.flatMap(({ claim }) => claim?.name ?? []).join(" ");
    const message =
      `all nodes are blank, but their volume claims held cluster ${facts.inheritedId}. Put the ` +
      `volumes back or ${restoreClaims(facts)}. To start with an empty store: kubectl -n ` +
      `${cluster.metadata.namespace} annotate pvc ${claims} ${SAVED_STATUS_ANNOTATION}-`;
    return { type: "blocked", reason: "Bootstrapping", message, event: "DataLost" };
  }
  if (!mayStartBlank(cluster)) {
    const field = cluster.spec.bootstrap.restore ? "spec.bootstrap.restore" : "spec.backup";
    const message =
      `all nodes are blank, and ${field} names a backup: delete the StatefulSet ` +
      `${cluster.metadata.name} and its volume claims to restore it`;
    return { type: "blocked", reason: "RestoreFailed", message, event: "RestoreFailed" };
  }
  const pod = instances[0]?.name ?? "";
  const message = `all ${replicas} nodes are blank: bootstrapping the store on ${pod}`;
  return {
    type: "act",
    reason: "Bootstrapping",
    message,
    actions: [{ type: "bootstrap", pod }],
    events: [event("Bootstrapping", message)],
  };
};

/** Returns advice on restoring a backup, for a recreated KVCluster with unusable volumes. */
function restoreClaims({ cluster }: Facts): string {
  if (cluster.spec.backup === undefined) return "restore a backup";
  return (
    "restore the archive of spec.backup: keep all Secrets, and delete the StatefulSet " +
    `${cluster.metadata.name} and these claims`
  );
}

function whyAwaited({ instances, cluster }: Facts, ordinal: number): readonly string[] {
  const instance = instances.find((one) => one.ordinal === ordinal);
  if (instance === undefined) return [`pod ${cluster.metadata.name}-${ordinal} does not exist yet`];
  const { state, pod, claim, name } = instance;
  if (state !== "blank" || pod?.deletingUntil !== null) return [describeInstance(instance)];
  if (claim === null) return [`the volume claim of ${name} lacks the label of this KVCluster`];
  return isBeingDeleted(claim) ? [`the claim of ${name} is being deleted`] : [];
}

/** Reports the progress of a restore from a backup, without taking any action itself. */
export const restore: Step = ({ restore: state }) => {
  if (state === null || state.type === "standby") return null;
  const { type, why: message } = state;
  if (type === "running" || type === "waiting")
    return { type: "wait", reason: "Restoring", message };
  const cause = type === "blocked" ? "RestoreBlocked" : "RestoreFailed";
  return { type: "blocked", reason: "RestoreFailed", message, event: cause };
};
