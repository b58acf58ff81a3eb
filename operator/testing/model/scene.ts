/** Builds a test observation from the ways in which it differs from a healthy cluster. */
import type { Alarm, ClusterStatus } from "@kvcluster/protocol";
import type { KVCluster, KVClusterSpec, KVClusterStatus } from "../../src/model/api/types.ts";
import type {
  NodeView,
  Observed,
  ObservedClaim,
  ObservedPod,
  ObservedRestorePod,
  ObservedSecret,
  ObservedStatefulSet,
} from "../../src/model/observed.ts";
import { type Facts, factsOf } from "../../src/model/plan/facts/facts.ts";
import { neededSecrets } from "../../src/model/plan/secrets/secrets.ts";
import { makeCluster } from "./plan.ts";

export const NOW: number = Date.UTC(2026, 0, 2);
/** A time far enough in the past that every grace period has ended. */
export const LONG_AGO: number = NOW - 86_400_000 * 3;
export const CLUSTER_ID: string = "a".repeat(32);

type SpecialNode =
  | "draining"
  | "blank"
  | "corrupt"
  | "incompatible"
  | "removed"
  | "rolledBack"
  | "unreachable"
  | "starting"
  | "absent";

export interface Scene {
  readonly spec?: Partial<KVClusterSpec>;
  readonly status?: KVClusterStatus;
  /** The number of pods. Defaults to the spec's replicas. */
  readonly pods?: number;
  /** The ordinals of the voters. Defaults to all pods. The ID of member i is 10 + i. */
  readonly voters?: readonly number[];
  readonly learners?: readonly number[];
  /** The ordinal of the leader, or null if there is none. Defaults to 0. */
  readonly leader?: number | null;
  readonly nodes?: Readonly<Record<number, SpecialNode>>;
  /** Node IDs by ordinal, for nodes whose ID isn't the default of 10 + ordinal. */
  readonly ids?: Readonly<Record<number, number>>;
  readonly clusterIds?: Readonly<Record<number, string>>;
  /** The ordinals of nodes that the leader can reach but the operator can't. */
  readonly heard?: readonly number[];
  readonly lag?: Readonly<Record<number, number>>;
  readonly alarms?: Readonly<Record<number, Alarm["code"]>>;
  readonly podChanges?: Readonly<Record<number, Partial<ObservedPod>>>;
  readonly claimChanges?: Readonly<Record<number, Partial<ObservedClaim>>>;
  /** The number of claims. Defaults to the number of pods. */
  readonly claims?: number;
  /** Overrides for the StatefulSet, or null if it doesn't exist. */
  readonly statefulSet?: Partial<NonNullable<Observed["statefulSet"]>> | null;
  readonly restorePod?: ObservedRestorePod;
  /** Overrides for Secrets by name; null means missing. By default, all are valid. */
  readonly secretChanges?: Readonly<Record<string, Partial<ObservedSecret> | null>>;
}

const COMMIT = 100_000;

function range(count: number): readonly number[] {
  return Array.from({ length: count }, (_, i) => i);
}

export function observe(scene: Scene): Observed {
  const pods = scene.pods ?? scene.spec?.replicas ?? 3;
  const volumes = range(scene.claims ?? pods).map(
    (i) => ({ claimUid: `uid-claim-${i}`, podUid: `uid-pod-${i}`, state: "Member" }) as const,
  );
  // By default, the operator has seen every volume follow the leader.
  const history = { index: COMMIT, term: 3, volumes };
  const cluster = makeCluster(scene.spec, {
    history,
    ...(scene.status ?? { clusterId: CLUSTER_ID }),
  });
  const present = range(pods).filter((i) => scene.nodes?.[i] !== "absent");
  return {
    cluster,
    now: NOW,
    children: new Map(),
    mutations: new Map(),
    rejectedPods: [],
    secrets: secretsOf(cluster, scene),
    unmanaged: new Set(),
    configMaps: new Map(),
    statefulSet: scene.statefulSet === null ? null : statefulSetOf(scene, pods),
    pods: present.map((i) => podOf(scene, i)),
    claims: range(scene.claims ?? pods).map((i) => claimOf(scene, i)),
    nodes: present.map((i) => nodeOf(scene, i, pods)),
    restorePod: scene.restorePod ?? null,
    restores: [],
    recoveryPods: [],
    issuer: { type: "known", issuers: ["https://kubernetes.default.svc"], jwks: '{"keys":[]}' },
    capabilities: { serviceMonitor: false, prometheusRule: false },
  };
}

function statefulSetOf(scene: Scene, pods: number): ObservedStatefulSet {
  return {
    uid: "uid-set",
    replicas: pods,
    generation: 1,
    observedGeneration: 1,
    updateRevision: "new",
    image: "kv:1",
    claimSize: "1Gi",
    isDeleting: false,
    ...scene.statefulSet,
  };
}

export function secretsOf(
  cluster: KVCluster,
  { secretChanges = {} }: Pick<Scene, "secretChanges"> = {},
): ReadonlyMap<string, ObservedSecret> {
  return new Map(
    neededSecrets(cluster)
      .filter(({ name }) => secretChanges[name] !== null)
      .map(({ name, key }) => {
        const well = { name, uid: `uid-${name}`, keys: [key], isOwned: false, error: null };
        return [name, { ...well, ...secretChanges[name] }];
      }),
  );
}

export function factsIn(scene: Scene): Facts {
  return factsOf(observe(scene));
}

function podOf(scene: Scene, ordinal: number): ObservedPod {
  const special = scene.nodes?.[ordinal];
  return {
    name: `demo-${ordinal}`,
    ordinal,
    uid: `uid-pod-${ordinal}`,
    revision: "new",
    ip: `10.0.0.${ordinal}`,
    nodeName: `node-${ordinal}`,
    phase: "Running",
    isReady: special === undefined && scene.leader !== null,
    readySince: LONG_AGO,
    deletingUntil: null,
    isStarted: true,
    isKubeletSilent: false,
    problem: null,
    image: "kv:1",
    ...scene.podChanges?.[ordinal],
  };
}

function claimOf(scene: Scene, ordinal: number): ObservedClaim {
  return {
    name: `data-demo-${ordinal}`,
    ordinal,
    uid: `uid-claim-${ordinal}`,
    phase: "Bound",
    requested: "1Gi",
    capacity: "1Gi",
    isDeleting: false,
    isOwned: false,
    createdAt: LONG_AGO,
    ...scene.claimChanges?.[ordinal],
  };
}

function nodeOf(scene: Scene, ordinal: number, pods: number): NodeView {
  const pod = `demo-${ordinal}`;
  const special = scene.nodes?.[ordinal];
  if (special === "unreachable" || special === "absent") {
    return { pod, type: "unreachable", why: "UNREACHABLE" };
  }
  const base = { pod, type: "responded", reasons: [], version: "1.0.0" } as const;
  if (special !== undefined && special !== "draining") {
    return { ...base, phase: special, isReady: false, status: null };
  }
  const isReady = special === undefined && scene.leader !== null;
  const status = statusOf(scene, ordinal, pods);
  const code = scene.alarms?.[ordinal];
  const alarms = code === undefined ? {} : { alarms: [{ code, message: code }] };
  return { ...base, ...alarms, phase: special ?? "serving", isReady, status };
}

function isHeard(scene: Scene, ordinal: number): boolean {
  return (
    [undefined, "draining"].includes(scene.nodes?.[ordinal]) ||
    scene.heard?.includes(ordinal) === true
  );
}

function statusOf(scene: Scene, ordinal: number, pods: number): ClusterStatus {
  const learners = scene.learners ?? [];
  const voters = scene.voters ?? range(pods).filter((i) => !learners.includes(i));
  const leader = scene.leader === undefined ? 0 : scene.leader;
  const isLeader = ordinal === leader;
  const members = [...voters, ...learners].sort((a, b) => a - b);
  return {
    clusterId: scene.clusterIds?.[ordinal] ?? CLUSTER_ID,
    node: {
      id: scene.ids?.[ordinal] ?? 10 + ordinal,
      name: `demo-${ordinal}`,
      role: isLeader ? "leader" : learners.includes(ordinal) ? "learner" : "follower",
      term: 3,
      appliedIndex: COMMIT,
      commitIndex: COMMIT,
      lastTerm: 1,
      lastIndex: COMMIT,
      revision: 1,
    },
    leader: leader === null ? null : { id: 10 + leader, name: `demo-${leader}` },
    members: members.map((i) => ({
      id: 10 + i,
      incarnation: i.toString(16).padStart(32, "0"),
      name: `demo-${i}`,
      role: learners.includes(i) ? "learner" : "voter",
      peerAddress: `demo-${i}.demo-peers.test.svc:5100`,
      clientAddress: `http://demo-${i}.demo-peers.test.svc:5000`,
      ...(isLeader ? { matchIndex: COMMIT - (scene.lag?.[i] ?? 0) } : {}),
      ...(isLeader ? { healthy: isHeard(scene, i) } : {}),
    })),
  };
}
