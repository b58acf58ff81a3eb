/** The pod, volume claim and member state of each ordinal. */
import type { NodeView, Observed, ObservedClaim, ObservedPod } from "../../observed.ts";
import { STUCK_AFTER_MS, UNSCHEDULED_AFTER_MS } from "../limits.ts";
import type { StoreViews } from "./store-views.ts";

/**
 * A node's relation to the store, from its own response and the leader's member list.
 *
 * - `absent`: there is no pod.
 * - `blank`: it has no data, and can bootstrap or join.
 * - `silent`: it responded, but didn't report its identity.
 * - `incompatible`: its version is older than its data, which is intact and must be kept.
 * - `removed`: the leader doesn't list its node ID. That alone is no reason to delete its data.
 * - `rolledBack`: it has stopped, because its history lacks committed writes.
 * - `foreign`: it has the data of another cluster.
 */
export type MemberState =
  | "absent"
  | "unreachable"
  | "starting"
  | "blank"
  | "joined"
  | "silent"
  | "corrupt"
  | "incompatible"
  | "removed"
  | "rolledBack"
  | "foreign";

export interface Instance {
  readonly ordinal: number;
  readonly name: string;
  readonly pod: ObservedPod | null;
  readonly claim: ObservedClaim | null;
  readonly node: NodeView | null;
  readonly state: MemberState;
  /** Raft node ID. Null if the node didn't report one. */
  readonly nodeId: number | null;
}

export function instancesOf(observed: Observed, store: StoreViews): readonly Instance[] {
  const { pods, claims, nodes, cluster } = observed;
  const ordinals = new Set([...pods, ...claims].map(({ ordinal }) => ordinal));
  return [...ordinals]
    .sort((a, b) => a - b)
    .map((ordinal) => {
      const pod = pods.find((one) => one.ordinal === ordinal) ?? null;
      const claim = claims.find((one) => one.ordinal === ordinal) ?? null;
      const node = pod === null ? null : (nodes.find((one) => one.pod === pod.name) ?? null);
      const status = node?.type === "responded" ? node.status : null;
      const name = `${cluster.metadata.name}-${ordinal}`;
      const state = pod === null ? "absent" : memberStateOf(node, store);
      return { ordinal, name, pod, claim, node, state, nodeId: status?.node.id ?? null };
    });
}

function memberStateOf(node: NodeView | null, store: StoreViews): MemberState {
  if (node === null || node.type === "unreachable") return "unreachable";
  const { phase, status } = node;
  if (phase === "starting" || phase === "blank") return phase;
  if (phase === "corrupt" || phase === "incompatible") return phase;
  if (status !== null && status.clusterId !== store.clusterId) return "foreign";
  if (phase === "removed" || phase === "rolledBack") return phase;
  if (status === null) return "silent";
  const { leaderView } = store;
  if (leaderView === null) return "joined";
  return leaderView.members.some(({ id }) => id === status.node.id) ? "joined" : "removed";
}

/** Waiting reasons of a container that don't resolve on their own. */
const LASTING_PROBLEMS: ReadonlySet<string> = new Set([
  "CrashLoopBackOff",
  "ImagePullBackOff",
  "ErrImagePull",
  "ErrImageNeverPull",
  "InvalidImageName",
  "CreateContainerConfigError",
  "CreateContainerError",
  "RunContainerError",
]);

/** Reports whether a pod's image, configuration or binary is broken, so it would fail anywhere. */
export function isFailing({ problem, phase, isReady }: ObservedPod): boolean {
  if (isReady) return false;
  // Extract the reason, such as CrashLoopBackOff, which is the first word of the pod's problem.
  const reason = problem === null ? "" : (/^\w*/.exec(problem)?.[0] ?? "");
  return LASTING_PROBLEMS.has(reason) || phase === "Failed" || phase === "Succeeded";
}

export function isUnscheduled({ phase, nodeName }: ObservedPod): boolean {
  return phase === "Pending" && nodeName === null;
}

/**
 * Whether a pod makes no progress: it fails, can't be scheduled, or has never responded. A pod that
 * has responded is never stuck: without a quorum no node is ready, and the quorum may need its
 * vote.
 */
export function isStuck(pod: ObservedPod, now: number): boolean {
  if (pod.isReady || pod.deletingUntil !== null) return false;
  // A failing pod counts as stuck, unless only a sidecar fails: its node can still vote.
  if (isFailing(pod)) return pod.isSidecarProblem !== true;
  const waited = now - pod.readySince;
  if (isUnscheduled(pod) && pod.problem !== null) return waited > UNSCHEDULED_AFTER_MS;
  return (pod.phase !== "Running" || !pod.isStarted) && waited > STUCK_AFTER_MS;
}

/** Why a node isn't ready, for a condition's message. Omits numbers that keep changing. */
export function describeInstance({ name, pod, node, state }: Instance): string {
  if (pod === null) return `pod ${name} does not exist yet`;
  if (pod.deletingUntil !== null) {
    const isUnreachable = state === "unreachable";
    return `pod ${name} is being deleted${isUnreachable ? " and does not respond" : ""}`;
  }
  if (isUnscheduled(pod))
    return `pod ${name} is not scheduled: ${pod.problem ?? "waiting for the scheduler"}`;
  if (!pod.isReady && pod.problem !== null) return `pod ${name}: ${pod.problem}`;
  if (state === "unreachable") return `${name} does not respond`;
  if (state === "incompatible") return `${name} needs a newer image: ${reasonsOf(node)}`;
  if (state === "rolledBack") return `${name} was rolled back`;
  if (state !== "joined") return `${name} is ${state}`;
  if (isDetached({ node })) return `${name} waits for its shard to join the store`;
  if (!pod.isReady && node?.type === "responded" && node.isReady) {
    return `pod ${name} is not ready, although its node is`;
  }
  const reasons = reasonsOf(node).replaceAll(/\b\d+\b/g, "N");
  return `${name} is not ready${reasons === "" ? "" : `: ${reasons}`}`;
}

export function isDetached({ node }: Pick<Instance, "node">): boolean {
  return node?.type === "responded" && node.isDetached === true;
}

function reasonsOf(node: NodeView | null): string {
  return node?.type === "responded" ? node.reasons.join(", ") : "";
}
