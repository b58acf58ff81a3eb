/** The pods that run `snapshot-tool`, as `plan` sees them, with the results that it reported. */
import {
  INTENT_ANNOTATION,
  type KVCluster,
  type ObservedRecoveryPod,
  type ObservedRestorePod,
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

/** @param decode turns the termination message of a pod that succeeded into its outcome */
function observe<Result>(
  cluster: KVCluster,
  { metadata, status }: LiveObject,
  decode: (message: string) => Result,
): Omit<ObservedRestorePod, "outcome"> & { readonly outcome: Result | RestoreOutcome } {
  // An earlier KVCluster of this name has another store.
  const isOurs = isOwnedBy(metadata, storeOf(cluster).uid);
  return {
    name: metadata.name,
    uid: metadata.uid,
    intent: metadata.annotations?.[INTENT_ANNOTATION] ?? null,
    isLeaving: metadata.deletionTimestamp !== undefined || !isOurs,
    outcome: isOurs ? outcomeOf(status, decode) : { type: "running", problem: null },
  };
}

function outcomeOf<Result>(
  status: unknown,
  decode: (message: string) => Result,
): Result | RestoreOutcome {
  const phase = at(status, "phase");
  const container = recordsOf(at(status, "containerStatuses")).find(
    ({ name }) => name === RESTORE_CONTAINER,
  );
  const ended = at(container, "state", "terminated");
  const message = textOf(at(ended, "message"))?.trim() ?? "";
  if (phase === "Succeeded") return decode(message);
  const problem = problemOf(status);
  // An injected sidecar, such as a service mesh's proxy, keeps the pod running after the tool.
  if (phase !== "Failed" && ended === undefined) return { type: "running", problem };
  const isDisrupted = recordsOf(at(status, "conditions")).some(
    (condition) => condition["type"] === "DisruptionTarget" && condition["status"] === "True",
  );
  if (isDisrupted) return { type: "disrupted" };
  if (at(ended, "exitCode") === 0) return decode(message);
  // The kubelet's reason, such as DeadlineExceeded, explains more than the tool's last output.
  const why = textOf(at(status, "reason")) || message === "" ? problem : message;
  return { type: "failed", why: (why ?? "it failed").slice(0, MESSAGE_CHARACTERS_MAX) };
}

/** @param message the document that `snapshot-tool restore` writes */
function restoredFrom(message: string): RestoreOutcome {
  const result = parse(message);
  const clusterId = textOf(at(result, "identity", "clusterId"));
  if (clusterId === null) return { type: "failed", why: "it ended without a result" };
  const [keys, revision] = [numberOf(at(result, "keys")), numberOf(at(result, "revision"))];
  return { type: "restored", clusterId, keys, revision };
}

function recoveredFrom(message: string): RecoveryOutcome {
  const contents = contentsOf(parse(message));
  return contents === null ? restoredFrom(message) : { type: "inspected", contents };
}

/** @param result the document that `snapshot-tool salvage --dry-run` writes */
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
