/** Converts a live Pod to the planner's view: its location, its readiness and its problem. */

import {
  ACCESS_ANNOTATION,
  NODE_CONTAINER,
  type ObservedPod,
  ordinalOf,
  SCHEME_ANNOTATION,
  TLS_VOLUME,
  ZONE_LABEL,
} from "../../model/index.ts";
import {
  at,
  type JsonRecord,
  type LiveObject,
  labelOf,
  numberOf,
  recordsOf,
  textOf,
  timeOf,
} from "../client/decode-json.ts";

/** The waiting reasons that every container has during a normal start. */
const USUAL: ReadonlySet<string> = new Set(["ContainerCreating", "PodInitializing"]);
const CRASH_LOOP = "CrashLoopBackOff";
/** A kubelet restarts a container without backoff if it ran for longer than this. */
const SHORT_RUN_MS = 600_000;
const MESSAGE_CHARACTERS_MAX = 300;
const PHASES: readonly ObservedPod["phase"][] = ["Pending", "Running", "Succeeded", "Failed"];

/** Returns the planner's view of a pod, or null if it has our labels but isn't a node's pod. */
export function observePod(cluster: string, pod: LiveObject): ObservedPod | null {
  const { name, uid, creationTimestamp, deletionTimestamp } = pod.metadata;
  const ordinal = ordinalOf(cluster, name);
  if (ordinal === null) return null;
  const status = pod["status"];
  const ready = conditionOf(status, "Ready");
  const container = named(at(status, "containerStatuses"));
  const problem = problemOf(status, NODE_CONTAINER);
  const isNodeRunning = container?.["started"] === true && at(status, "phase") === "Running";
  const certificates = recordsOf(at(pod, "spec", "volumes")).find(
    ({ name }) => name === TLS_VOLUME,
  );
  const certificateSecret = textOf(at(certificates, "secret", "secretName"));
  const accessMark = pod.metadata.annotations?.[ACCESS_ANNOTATION];
  return {
    name,
    ordinal,
    uid,
    revision: labelOf(pod, "controller-revision-hash") ?? "",
    ip: textOf(at(status, "podIP")) || null,
    nodeName: textOf(at(pod, "spec", "nodeName")) || null,
    ...zoneOf(pod),
    phase: PHASES.find((phase) => phase === at(status, "phase")) ?? "Unknown",
    isReady: ready?.["status"] === "True",
    readySince: timeOf(ready?.["lastTransitionTime"]) ?? timeOf(creationTimestamp) ?? 0,
    // Kubernetes sets deletionTimestamp to the time of the request plus the grace period.
    deletingUntil: timeOf(deletionTimestamp),
    isStarted: container?.["started"] === true,
    // A kubelet keeps Ready and ContainersReady equal. The node controller changes only Ready.
    isKubeletSilent:
      ready?.["status"] === "False" &&
      conditionOf(status, "ContainersReady")?.["status"] === "True",
    problem,
    ...(problem !== null && isNodeRunning ? { isSidecarProblem: true } : {}),
    image: textOf(named(at(pod, "spec", "containers"))?.["image"]) ?? "",
    ...(pod.metadata.annotations?.[SCHEME_ANNOTATION] === "https" ? { scheme: "https" } : {}),
    ...(certificateSecret === null ? {} : { certificateSecret }),
    ...(accessMark === undefined ? {} : { accessMark }),
    createdAt: timeOf(creationTimestamp) ?? 0,
  };
}

function named(containers: unknown): JsonRecord | undefined {
  return recordsOf(containers).find(({ name }) => name === NODE_CONTAINER);
}

function conditionOf(status: unknown, type: string): JsonRecord | undefined {
  return recordsOf(at(status, "conditions")).find((condition) => condition["type"] === type);
}

/**
 * Describes a problem of a pod, a container or scheduling, as `REASON` or `REASON: MESSAGE`.
 * @param main the main container. If given, a problem of any other one names that container.
 */
export function problemOf(status: unknown, main?: string): string | null {
  const whole = textOf(at(status, "reason"));
  if (whole) return reported(whole, at(status, "message"));
  const containers = [
    ...recordsOf(at(status, "initContainerStatuses")),
    ...recordsOf(at(status, "containerStatuses")),
  ];
  for (const container of containers) {
    const problem = containerProblem(container);
    if (problem === null) continue;
    const name = textOf(container["name"]) ?? main;
    return main === undefined || name === main ? problem : `${problem} (container ${name})`;
  }
  const scheduled = conditionOf(status, "PodScheduled");
  return scheduled?.["status"] === "False"
    ? reported(textOf(scheduled["reason"]) ?? "Unschedulable", scheduled["message"])
    : null;
}

function containerProblem(container: JsonRecord): string | null {
  const waiting = at(container, "state", "waiting");
  const reason = textOf(at(waiting, "reason"));
  const lastExitCode = numberOf(at(container, "lastState", "terminated", "exitCode"));
  if (lastExitCode !== null && (reason === CRASH_LOOP || isCrashLoop(container))) {
    return reported(CRASH_LOOP, `exit code ${lastExitCode}`);
  }
  if (reason && !USUAL.has(reason)) return reported(reason, at(waiting, "message"));
  const ended = at(container, "state", "terminated");
  const exitCode = numberOf(at(ended, "exitCode"));
  // An init container that has done its work is no problem.
  if (exitCode === null || exitCode === 0) return null;
  return reported(textOf(at(ended, "reason")) ?? "Error", `exit code ${exitCode}`);
}

/**
 * Reports whether a container is crash-looping, even during its brief runs between backoffs. The
 * problem must read the same throughout, because each new wording would create an Event.
 */
function isCrashLoop(container: JsonRecord): boolean {
  const lastRun = at(container, "lastState", "terminated");
  const startedAt = timeOf(at(lastRun, "startedAt"));
  const finishedAt = timeOf(at(lastRun, "finishedAt"));
  if (container["started"] === true || startedAt === null || finishedAt === null) return false;
  return finishedAt - startedAt < SHORT_RUN_MS;
}

function reported(reason: string, message: unknown): string {
  const words = textOf(message) ?? "";
  return words === "" ? reason : `${reason}: ${words.slice(0, MESSAGE_CHARACTERS_MAX)}`;
}

function zoneOf(pod: Parameters<typeof labelOf>[0]): { readonly zone?: string } {
  const zone = labelOf(pod, ZONE_LABEL);
  return zone ? { zone } : {};
}
