/** Reads a KVCluster object, and the KVClusters of the store's other shards. */
import { NotFoundError } from "../exit-codes.ts";
import type { Kubectl } from "./kubectl.ts";

const RESOURCE = "kvclusters.kvcluster.io";

/** The fields of a KVCluster that `kubectl kv` reads. */
export interface KVCluster {
  readonly name: string;
  readonly namespace: string;
  /** Name of the KVCluster that has the Secrets and the CA: this one, or its parent. */
  readonly store: string;
  /** The number of the shard that this KVCluster runs. */
  readonly shard: number;
  /** The status of each shard. Empty unless this is the parent of a sharded store. */
  readonly reports: readonly ShardReport[];
  /** The reason of the KVCluster's `Available` condition. */
  readonly availability: string;
  readonly hasReadyPod: boolean;
  /** Names of the members' pods, the leader's first. */
  readonly pods: readonly string[];
  /** Names of the pods whose members are learners. */
  readonly learners: readonly string[];
  /** The cluster ID, or null until the store exists. */
  readonly clusterId: string | null;
  /** The original's namespace, if the volumes are a copy on which no node runs. */
  readonly copyOf?: string;
  readonly audience: string;
  /** Whether the KVCluster has `spec.backup`. */
  readonly hasArchive: boolean;
  readonly hasTls: boolean;
  /** Whether the pods should also accept plain HTTP, as while TLS is turned on or off. */
  readonly isChanging: boolean;
  /** What keeps the operator from restarting pods, or null if nothing does. */
  readonly pausedBy: string | null;
}

/** A shard's state, as reported in the status of the sharded store's main KVCluster. */
interface ShardReport {
  readonly name: string;
  /** Whether the shard is part of the store. False while it starts and after it's removed. */
  readonly isJoined: boolean;
  readonly isAvailable: boolean;
}

export type Shard = KVCluster & ShardReport;

export interface Store {
  readonly parent: KVCluster;
  /** The shards in order, the parent first. An unsharded store has one. */
  readonly shards: readonly Shard[];
}

/**
 * Reads a store's shards, except any being recreated.
 * @param named any shard of the store
 */
export async function getStore(kubectl: Kubectl, named: KVCluster): Promise<Store> {
  const parent = named.shard === 0 ? named : await getCluster(kubectl, named.store);
  const names = parent.reports.map(({ name }) => name);
  if (names.length < 2) {
    return { parent, shards: [{ ...parent, isJoined: true, isAvailable: true }] };
  }
  const list = await kubectl.get(RESOURCE, "--ignore-not-found", ...names);
  const items: readonly unknown[] = Object(list).items;
  const clusters = items.map(decodeCluster).filter(({ store }) => store === parent.name);
  const shards = parent.reports.flatMap((report) =>
    clusters.filter(({ name }) => name === report.name).map((one) => ({ ...one, ...report })),
  );
  return { parent, shards };
}

/**
 * Reads a KVCluster.
 * @throws NotFoundError that lists the existing ones
 */
export async function getCluster(kubectl: Kubectl, name: string): Promise<KVCluster> {
  try {
    return decodeCluster(await kubectl.get(RESOURCE, name));
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    if (/doesn't have a resource type/.test(message)) {
      const advice = "install the operator, or name another one with --context";
      throw new Error(`this Kubernetes cluster has no KVClusters: ${advice}`, { cause: error });
    }
    if (!(error instanceof NotFoundError)) throw error;
    const others = await kubectl.run("get", RESOURCE, "--output=name").catch(() => "");
    const names = others.split("\n").flatMap((line) => line.split("/")[1] ?? []);
    const known = names.length === 0 ? "this namespace has none" : `there are ${names.join(", ")}`;
    const advice = `${known}; -n names another namespace`;
    throw new NotFoundError(`no such KVCluster: ${name} (${advice})`, { cause: error });
  }
}

/** Validates a pod name, so that a forged status can't inject kubectl arguments or paths. */
function isPodName(text: string): boolean {
  return /^[a-z0-9][a-z0-9.-]*$/.test(text);
}

function decodeCluster(document: unknown): KVCluster {
  const { metadata, spec = {}, status = {} } = Object(document);
  const { name, namespace } = metadata;
  const { name: store = name, number: shard = 0 } = spec.shardOf ?? {};
  const reports: readonly unknown[] = status.sharding?.shards ?? [];
  const conditions: readonly unknown[] = status.conditions ?? [];
  const members: readonly unknown[] = status.members ?? [];
  const pods = members.map((member) => String(Object(member).name)).filter(isPodName);
  const leading = pods.filter((pod) => pod === status.leader);
  const [audience = `${namespace}/${name}`] = spec.auth?.audiences ?? [];
  const { mode = status.tls?.mode ?? "Disabled", acceptPlainHttp = false } = spec.tls ?? {};
  const fields = [
    ["spec.paused", spec.paused],
    ["spec.updatePolicy.pause", spec.updatePolicy?.pause],
  ];
  return {
    ...{ name, namespace, audience, store, shard },
    reports: reports.map(decodeReport).filter((report) => isPodName(report.name)),
    availability: Object(conditions.find((one) => Object(one).type === "Available")).reason ?? "",
    hasReadyPod: status.readyReplicas > 0,
    hasArchive: spec.backup !== undefined,
    hasTls: mode !== "Disabled",
    isChanging: acceptPlainHttp === true,
    pods: [...leading, ...pods.filter((pod) => pod !== status.leader)],
    learners: members.flatMap((member) =>
      Object(member).role === "learner" ? [String(Object(member).name)] : [],
    ),
    clusterId: typeof status.clusterId === "string" ? status.clusterId : null,
    ...(typeof status.copyOf === "string" && { copyOf: status.copyOf }),
    pausedBy: fields.find(([, isSet]) => isSet === true)?.[0] ?? null,
  };
}

function decodeReport(report: unknown): ShardReport {
  const { name, state, available } = Object(report);
  const isJoined = state !== "Starting" && state !== "Removing";
  return { name: String(name), isJoined, isAvailable: available === true };
}
