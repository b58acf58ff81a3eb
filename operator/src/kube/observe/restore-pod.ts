/** The pods that run `backup-tool`, with the results that they reported. */
import {
  backupLimits,
  INTENT_ANNOTATION,
  type KVCluster,
  type ObservedPlanPod,
  type ObservedRecoveryPod,
  type ObservedRestorePod,
  PLAN_ANNOTATION,
  type PlanOutcome,
  planPodName,
  REQUEST_ANNOTATION,
  RESTORE_CONTAINER,
  type RecoveryOutcome,
  type RestoreOutcome,
  restorePodName,
  SUBJECT_ANNOTATION,
  storeOf,
  type VolumeContents,
} from "../../model/index.ts";
import {
  at,
  isOwnedBy,
  type LiveObject,
  listOf,
  numberOf,
  recordsOf,
  textOf,
  timeOf,
} from "../client/decode-json.ts";
import { problemOf } from "./pod.ts";

const MESSAGE_CHARACTERS_MAX = 1_000;

export function observeRestorePod(
  cluster: KVCluster,
  pods: readonly LiveObject[],
): ObservedRestorePod | null {
  const name = restorePodName(cluster.metadata.name);
  const pod = pods.find(({ metadata }) => metadata.name === name);
  return pod === undefined ? null : observe(cluster, pod, restoredFrom);
}

export function observePlanPod(
  cluster: KVCluster,
  pods: readonly LiveObject[],
): ObservedPlanPod | null {
  const pod = pods.find(({ metadata }) => metadata.name === planPodName(cluster.metadata.name));
  if (pod === undefined) return null;
  const request = pod.metadata.annotations?.[REQUEST_ANNOTATION] ?? null;
  const containers = recordsOf(at(pod, "spec", "containers"));
  const args = listOf(containers.find(({ name }) => name === RESTORE_CONTAINER)?.["args"]);
  const isForced = args.some((one, index) => one === "--promote" && args[index + 1] === "forced");
  const acceptsLoss = args.includes("--accept-loss");
  return { ...observe(cluster, pod, plannedFrom), request, isForced, acceptsLoss };
}

export function observeRecoveryPods(
  cluster: KVCluster,
  pods: readonly LiveObject[],
): readonly ObservedRecoveryPod[] {
  return pods.flatMap((pod) => {
    const subject = pod.metadata.annotations?.[SUBJECT_ANNOTATION];
    if (subject === undefined) return [];
    const deletingUntil = timeOf(pod.metadata.deletionTimestamp);
    return [{ ...observe(cluster, pod, recoveredFrom), subject, deletingUntil }];
  });
}

/**
 * Reads a restore pod's status.
 * @param decode parses a successful pod's termination message
 */
function observe<Result>(
  cluster: KVCluster,
  { metadata, spec, status }: LiveObject,
  decode: (message: string) => Result,
): Omit<ObservedRestorePod, "outcome"> & { readonly outcome: Result | RestoreOutcome } {
  // Check the owner, to ignore the result of a pod left by an earlier KVCluster of this name.
  const isOurs = isOwnedBy(metadata, storeOf(cluster).uid);
  const deletingUntil = timeOf(metadata.deletionTimestamp);
  const retry = at(spec, "restartPolicy") === "OnFailure" ? retryOf(status) : null;
  return {
    name: metadata.name,
    uid: metadata.uid,
    intent: metadata.annotations?.[INTENT_ANNOTATION] ?? null,
    isLeaving: metadata.deletionTimestamp !== undefined || !isOurs,
    ...(deletingUntil === null ? {} : { deletingUntil }),
    ...(hasCondition(status, "Ready") ? { isReady: true } : {}),
    ...(metadata.annotations?.[PLAN_ANNOTATION] === undefined ? {} : { hasPlan: true }),
    outcome: isOurs ? (retry ?? outcomeOf(status, decode)) : { type: "running", problem: null },
  };
}

function toolOf(status: unknown): unknown {
  return recordsOf(at(status, "containerStatuses")).find(({ name }) => name === RESTORE_CONTAINER);
}

function hasCondition(status: unknown, type: string): boolean {
  return recordsOf(at(status, "conditions")).some(
    (one) => one["type"] === type && one["status"] === "True",
  );
}

/** Returns the last failure of a pod that the kubelet restarts. Null if running or successful. */
function retryOf(status: unknown): RestoreOutcome | null {
  if (at(status, "phase") === "Failed") return { type: "disrupted" };
  const tool = toolOf(status);
  if (at(tool, "state", "running") !== undefined) return null;
  const ended = at(tool, "state", "terminated") ?? at(tool, "lastState", "terminated");
  if (ended === undefined || at(ended, "exitCode") === 0) return null;
  const output = at(ended, "reason") === "OOMKilled" ? "OOMKilled" : textOf(at(ended, "message"));
  return { type: "retrying", why: errorIn(output?.trim() || problemOf(status)) };
}

/** Extracts the tool's `CODE: message` from its output, without the progress lines before it. */
function errorIn(output: string | null): string {
  const lines = (output ?? "it failed").split("\n");
  const start = lines.findLastIndex((line) => /^[A-Z]\w+: /.test(line));
  return lines.slice(Math.max(0, start)).join("\n").slice(0, MESSAGE_CHARACTERS_MAX);
}

function outcomeOf<Result>(
  status: unknown,
  decode: (message: string) => Result,
): Result | RestoreOutcome {
  const phase = at(status, "phase");
  const ended = at(toolOf(status), "state", "terminated");
  const message = textOf(at(ended, "message"))?.trim() ?? "";
  if (phase === "Succeeded") return decode(message);
  const problem = problemOf(status);
  // An injected sidecar, such as a service mesh's proxy, keeps the pod running after the tool.
  if (phase !== "Failed" && ended === undefined) return { type: "running", problem };
  if (hasCondition(status, "DisruptionTarget")) return { type: "disrupted" };
  if (at(ended, "exitCode") === 0) return decode(message);
  // The kubelet's reason, such as DeadlineExceeded, explains more than the tool's last output.
  const why = textOf(at(status, "reason")) || message === "" ? problem : message;
  return { type: "failed", why: errorIn(why) };
}

/** Parses a restore's outcome from the JSON that `backup-tool restore-snapshot` writes. */
function restoredFrom(message: string): RestoreOutcome {
  const result = parse(message);
  if (at(result, "isUnused") === true)
    return { type: "failed", why: "the archive doesn't have this shard" };
  const clusterId = textOf(at(result, "identity", "clusterId"));
  if (clusterId === null) return { type: "failed", why: "it ended without a result" };
  const [keys, revision] = [numberOf(at(result, "keys")), numberOf(at(result, "revision"))];
  const reason = textOf(at(result, "salvaged", "reason"))?.slice(0, MESSAGE_CHARACTERS_MAX);
  const used = at(result, "salvaged", "source");
  const source = used === "archive" ? "Archive" : used === "none" ? "None" : "Member";
  const newest = reason === undefined ? {} : { newest: { source, reason } as const };
  const lastEntry = textOf(at(result, "lastEntry"));
  return {
    type: "restored",
    clusterId,
    keys,
    revision,
    ...newest,
    ...(lastEntry && { lastEntry }),
  };
}

/** Parses the restore plan that `backup-tool plan` has written. */
function plannedFrom(plan: string): PlanOutcome {
  const parsed = parse(plan);
  if (at(parsed, "isEmpty") === true) return { type: "planned", result: {} };
  const [timeline, shards] = [textOf(at(parsed, "timeline")), numberOf(at(parsed, "shards"))];
  if (timeline === null || shards === null)
    return { type: "failed", why: "it ended without a result" };
  const lostMs = numberOf(at(parsed, "promotion", "lostMsMax"));
  const fenceError = textOf(at(parsed, "promotion", "fenceError"));
  const promotion = {
    ...(lostMs === null ? {} : { lostSecondsMax: Math.ceil(lostMs / 1000) }),
    ...(fenceError ? { fenceError: fenceError.slice(0, backupLimits.characters) } : {}),
  };
  const reason = textOf(at(parsed, "readOnlyReason"))?.slice(0, backupLimits.characters);
  const readOnly = reason === undefined ? {} : { readOnlyReason: reason };
  return { type: "planned", result: { plan, timeline, shards, ...promotion, ...readOnly } };
}

function recoveredFrom(message: string): RecoveryOutcome {
  const contents = contentsOf(parse(message));
  return contents === null ? restoredFrom(message) : { type: "inspected", contents };
}

/** Parses the output of `backup-tool salvage --dry-run`, which describes a volume's data. */
function contentsOf(result: unknown): VolumeContents | null {
  const state = at(result, "state");
  if (state === "blank") return { state };
  if (state === "damaged") return { state, reason: textOf(at(result, "reason")) ?? "" };
  const clusterId = textOf(at(result, "clusterId"));
  const lastTerm = numberOf(at(result, "lastTerm"));
  const lastIndex = numberOf(at(result, "lastIndex"));
  if (state !== "member" || clusterId === null) return null;
  return lastTerm === null || lastIndex === null ? null : { state, clusterId, lastTerm, lastIndex };
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
