/**
 * What clients of the Service experience. A healthy quorum isn't enough: a request needs a pod that
 * Kubernetes considers ready, and a write needs a node and a leader that accept it.
 */
import type { Alarm } from "@kvcluster/protocol";
import { stallsAfterMs } from "../limits.ts";
import type { Problem } from "../status/condition.ts";
import { type Facts, leaderOf } from "./facts.ts";
import type { Place } from "./instances.ts";

/** Whether the Service sends new connections to this pod. */
export function isEndpoint(place: Place | null): boolean {
  return place?.pod?.isReady === true && place.pod.deletingUntil === null;
}

/** Whether the node itself serves, whatever the other containers of its pod do. */
export function isNodeReady(place: Place | null): boolean {
  return place?.node?.type === "responded" && place.node.isReady;
}

function alarmsOf(place: Place | null): readonly Alarm[] {
  return place?.node?.type === "responded" ? (place.node.alarms ?? []) : [];
}

export function isAuditBlocked(place: Place | null): boolean {
  return alarmsOf(place).some(({ code }) => code === "AUDIT_LOG_BLOCKED");
}

function describeAlarm(name: string, { message }: Alarm): string {
  return `${name}: ${message}`;
}

/** Why every write that stores data is rejected. Returns null if some can succeed. */
export function whyWritesAreRejected(facts: Facts): string | null {
  const leader = leaderOf(facts);
  const full = alarmsOf(leader?.place ?? null).find(({ code }) => code === "DISK_FULL");
  // Followers forward writes to the leader.
  if (leader !== null && full !== undefined) return describeAlarm(leader.name, full);
  const endpoints = facts.places.filter(isEndpoint);
  const rejections = endpoints.flatMap((place) => {
    const alarm = alarmsOf(place).find(({ code }) => REJECTS_ALL.has(code));
    return alarm === undefined ? [] : [describeAlarm(place.name, alarm)];
  });
  const isTotal = endpoints.length > 0 && rejections.length === endpoints.length;
  return isTotal ? rejections.join("; ") : null;
}

const REJECTS_ALL: ReadonlySet<string> = new Set<Alarm["code"]>(["DISK_FULL", "AUDIT_LOG_BLOCKED"]);

/** The alarms of all nodes, full disks first. */
export function findAlarms(facts: Facts): readonly Problem[] {
  const stall = whyWritesAreRejected(facts) === null ? {} : { stallsAfterMs: stallsAfterMs.slow };
  const problems = facts.places.flatMap((place) =>
    alarmsOf(place).map(
      (alarm): Problem => ({
        reason: alarm.code === "DISK_FULL" ? "DiskFull" : "WritesFailing",
        message: describeAlarm(place.name, alarm),
        ...stall,
      }),
    ),
  );
  return problems.toSorted((a, b) => a.reason.localeCompare(b.reason));
}
