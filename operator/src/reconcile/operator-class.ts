/**
 * Which of several operators manages a cluster, as an IngressClass does it: the class in the spec,
 * or else the one recorded in the status by the first operator that saw the cluster. Pure.
 */
import {
  type EventIntent,
  type EventReason,
  eventReasons,
  type KVCluster,
} from "../model/index.ts";

function classOf({ spec, status }: KVCluster): string | undefined {
  return spec.operatorClass ?? status?.operatorClass;
}

/** Reports whether this operator manages a cluster, or may claim it because none does yet. */
export function isManagedBy(own: string, cluster: KVCluster): boolean {
  return (classOf(cluster) ?? own) === own;
}

/** Builds the Event "another operator manages this cluster", unless `spec.operatorClass` is set. */
export function otherOperatorEvent(own: string, cluster: KVCluster): EventIntent | null {
  if (cluster.spec.operatorClass !== undefined) return null;
  const reason: EventReason = "ManagedByOther";
  const other = `operator ${cluster.status?.operatorClass} manages this cluster`;
  const remedy = `to hand it over, set spec.operatorClass: ${own}`;
  const note = `${other}, so ${own} leaves it alone; ${remedy}`;
  return { type: eventReasons[reason], reason, note };
}
