/**
 * What clients of the Service experience. A healthy quorum isn't enough: a request needs a pod that
 * Kubernetes considers ready, and a write needs a node and a leader that accept it.
 */
import type { Alarm } from "@kvcluster/protocol";
import { stallsAfterMs } from "../limits.ts";
import type { Problem } from "../status/condition.ts";
import { type Facts, leaderOf } from "./facts.ts";
import type { Instance } from "./instances.ts";

/** Whether the Service sends new connections to this pod. */
export function isEndpoint(instance: Instance | null): boolean {
  return instance?.pod?.isReady === true && instance.pod.deletingUntil === null;
}

/** Whether the node itself serves, whatever the other containers of its pod do. */
export function isNodeReady(instance: Instance | null): boolean {
  return instance?.node?.type === "responded" && instance.node.isReady;
}

function alarmsOf(instance: Instance | null): readonly Alarm[] {
  return instance?.node?.type === "responded" ? (instance.node.alarms ?? []) : [];
}

export function isAuditBlocked(instance: Instance | null): boolean {
  return alarmsOf(instance).some(({ code }) => code === "AUDIT_LOG_BLOCKED");
}

function describeAlarm(name: string, { message }: Alarm): string {
  return `${name}: ${message}`;
}

/** Why every write that stores data is rejected. Returns null if some can succeed. */
export function whyWritesAreRejected(facts: Facts): string | null {
  const leader = leaderOf(facts);
  const full = alarmsOf(leader?.instance ?? null).find(({ code }) => code === "DISK_FULL");
  // A full disk on the leader blocks all writes, because followers forward theirs to it.
  if (leader !== null && full !== undefined) return describeAlarm(leader.name, full);
  const endpoints = facts.instances.filter(isEndpoint);
  const rejections = endpoints.flatMap((instance) => {
    const alarm = alarmsOf(instance).find(({ code }) => REJECTS_ALL.has(code));
    return alarm === undefined ? [] : [describeAlarm(instance.name, alarm)];
  });
  const isTotal = endpoints.length > 0 && rejections.length === endpoints.length;
  return isTotal ? rejections.join("; ") : null;
}

const REJECTS_ALL: ReadonlySet<string> = new Set<Alarm["code"]>(["DISK_FULL", "AUDIT_LOG_BLOCKED"]);

const ALARM_REASONS: Readonly<Partial<Record<Alarm["code"], Problem["reason"]>>> = {
  DISK_FULL: "DiskFull",
  // Read-only mode is intentional, so such a store stays Available and is still maintained.
  DEMOTED: "Demoted",
};

/** Returns the nodes' alarms as problems, with read-only mode first and full disks next. */
export function findAlarms(facts: Facts): readonly Problem[] {
  const stall = whyWritesAreRejected(facts) === null ? {} : { stallsAfterMs: stallsAfterMs.slow };
  const problems = facts.instances.flatMap((instance) =>
    alarmsOf(instance).map(
      (alarm): Problem => ({
        reason: ALARM_REASONS[alarm.code] ?? "WritesFailing",
        message: describeAlarm(instance.name, alarm),
        ...stall,
      }),
    ),
  );
  return problems.toSorted((a, b) => a.reason.localeCompare(b.reason));
}
