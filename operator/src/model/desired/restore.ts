/**
 * The objects that restore a backup or salvage a member: the first node's volume claim, which the
 * StatefulSet adopts later, and a pod that writes the data to it. The pod is separate because all
 * pods of a StatefulSet mount the same claims, and most volumes attach to one machine at a time.
 */

import type { KVCluster, KVRestore, RestoreSpec } from "../api/types.ts";
import type { KubeObject, OwnerReference } from "../kube-object.ts";
import {
  API_GROUP,
  API_VERSION,
  ARCHIVE_LABEL,
  archiveVolumes,
  childLabels,
  claimName,
  memberAddresses,
  NAME_VARIABLE,
  paths,
  podName,
  REQUEST_ANNOTATION,
  RESTORE_ANNOTATION,
  RESTORE_CONTAINER,
  restorePodLabels,
  restorePodName,
  SHARDS_MAX,
  SUBJECT_ANNOTATION,
  shardName,
  TASK_LABEL,
} from "../names.ts";
import { restoreIdOf, shardNumberOf, storeLabels, storeOf } from "../store.ts";
import { archiveUrl, locationMounts, locationVolumes } from "./archive/location.ts";
import type { DesiredInputs } from "./inputs.ts";
import { withIntent } from "./intent.ts";
import { isJsonObject, type JsonObject, valueAt } from "./json.ts";
import { childMetadata, claimMetadata, controllerRef } from "./metadata.ts";
import { baseContainer } from "./pod/node-container.ts";
import { firstVolumePlacement, taskPlacement } from "./pod/placement.ts";
import { basePodSpec, memberLabels, podSecurityContext } from "./pod/pod-template.ts";
import { dataVolumeName, volumeMounts, volumes, withCurrentVolume } from "./pod/volumes.ts";
import { claimSpec, newClaimAnnotations } from "./stateful-set.ts";

/** Node volumes that a restore pod omits. User-added volumes stay, as they may hold a CA. */
const unusedVolumes: readonly unknown[] = [
  "access",
  "auth",
  "peer",
  "issuers",
  "node-tls",
  "peer-tls",
  "peer-keys",
  archiveVolumes.location,
];

function isUsed({ name }: JsonObject): boolean {
  return !unusedVolumes.includes(name);
}

const SOURCE_VOLUME = "backup";

interface Source {
  readonly args: readonly string[];
  /** The volume that is mounted at `paths.backup`, if any. */
  readonly volume: JsonObject | null;
}

function sourceOf({ persistentVolumeClaim, http }: RestoreSpec): Source {
  if (persistentVolumeClaim !== undefined) {
    const { claimName: backups, path } = persistentVolumeClaim;
    const volume = { persistentVolumeClaim: { claimName: backups } };
    return { args: [`${paths.backup}/${path}`], volume };
  }
  const { url = "", authorization } = http ?? {};
  if (authorization === undefined) return { args: [url], volume: null };
  const { name, key } = authorization.secretKeyRef;
  const items = [{ key, path: "authorization" }];
  return {
    args: [url, "--authorization-file", `${paths.backup}/authorization`],
    volume: { secret: { secretName: name, defaultMode: 0o400, items } },
  };
}

/**
 * The claim that a backup is restored to.
 * @param source identifies the backup
 */
export function buildRestoreClaim({ cluster }: DesiredInputs, source: string): KubeObject {
  return buildFirstClaim(cluster, {
    generation: cluster.status?.volumeGeneration ?? 1,
    annotations: { [RESTORE_ANNOTATION]: restoreIdOf(cluster), [REQUEST_ANNOTATION]: source },
    owner: controllerRef(cluster),
  });
}

interface SalvageClaim {
  readonly request: KVRestore;
  readonly subject: string;
  readonly generation: number;
}

/** Builds the volume claim for recovered data. The KVRestore owns it until it's committed. */
export function buildSalvageClaim(
  { cluster }: DesiredInputs,
  { request, subject, generation }: SalvageClaim,
): KubeObject {
  const { name, uid } = request.metadata;
  const owner = { apiVersion: `${API_GROUP}/${API_VERSION}`, kind: "KVRestore", name, uid };
  const annotations = { [SUBJECT_ANNOTATION]: subject };
  return buildFirstClaim(cluster, { generation, annotations, owner });
}

interface FirstClaim {
  readonly generation: number;
  readonly annotations: Readonly<Record<string, string>>;
  readonly owner: OwnerReference;
}

function buildFirstClaim(cluster: KVCluster, claim: FirstClaim): KubeObject {
  const { name, namespace } = cluster.metadata;
  // Annotate the claim at creation, because provisioners read annotations to create the volume.
  const annotations = newClaimAnnotations(cluster);
  const { labels } = claimMetadata(cluster);
  return {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: {
      name: claimName(name, 0, claim.generation),
      namespace,
      labels: { ...labels, ...childLabels(name), ...storeLabels(cluster) },
      annotations: { ...annotations, ...claim.annotations },
      ownerReferences: [claim.owner],
    },
    spec: claimSpec(cluster),
  };
}

export function buildRestorePod(inputs: DesiredInputs, restore: RestoreSpec): KubeObject {
  const { cluster } = inputs;
  const { name } = cluster.metadata;
  const { args, volume } = sourceOf(restore);
  return buildToolPod(inputs, {
    name: restorePodName(name),
    command: "restore-snapshot",
    args: [...args, ...shardArguments(cluster), "--if-blank"],
    source: volume,
    target: claimVolume(claimName(name, 0, cluster.status?.volumeGeneration)),
    spec: {
      // Always apply fsGroup, so that backups written by another user are readable.
      securityContext: { ...podSecurityContext(cluster), fsGroupChangePolicy: "Always" },
      activeDeadlineSeconds: restore.timeoutSeconds,
    },
  });
}

export function claimVolume(name: string): JsonObject {
  return { persistentVolumeClaim: { claimName: name } };
}

/** Builds the restore tool's `--shards` flag: the first member's address in each possible shard. */
export function firstMembers(cluster: KVCluster): string | undefined {
  if (shardNumberOf(cluster) === null) return undefined;
  const { namespace } = cluster.metadata;
  const members = Array.from({ length: SHARDS_MAX }, (_, number) => {
    const name = shardName(storeOf(cluster).name, number);
    const pod = podName(name, 0);
    return `${pod}=${memberAddresses({ namespace, name }, pod, "http").peerAddress}`;
  });
  return members.join();
}

/** Returns the restore tool's sharding arguments, which are the same for all shards. */
function shardArguments(cluster: KVCluster): readonly string[] {
  const members = firstMembers(cluster);
  const time = cluster.spec.shardOf?.restoreTime ?? cluster.metadata.creationTimestamp;
  return members === undefined ? [] : ["--shards", members, "--restore-time", time];
}

interface VolumeJob {
  readonly pod: string;
  readonly claim: { readonly name: string };
  readonly subject: string;
}

/** The path of a member's data directory in a pod that mounts its volume to read from it. */
const sourceDirectory = paths.dataDir.replace(paths.volume, paths.backup);

// Mounts a member's volume read-only. The claim is writable, so a journal can be replayed.
function readingVolume(
  job: Omit<VolumeJob, "claim"> & SalvageOrigin,
): Pick<ToolPod, VolumeJobField> {
  return {
    name: job.pod,
    annotations: { [SUBJECT_ANNOTATION]: job.subject },
    source: "claim" in job ? claimVolume(job.claim.name) : null,
  };
}
type VolumeJobField = "name" | "annotations" | "source";

/** Builds a pod that reports the last log entry on a member's volume. */
export function buildInspectionPod(inputs: DesiredInputs, job: VolumeJob): KubeObject {
  return buildToolPod(inputs, {
    ...readingVolume(job),
    command: "salvage",
    args: [sourceDirectory, "--dry-run"],
    target: null,
  });
}

/** The data of a recovery: a survivor's volume, or the ID of a shard that has no survivor. */
export type SalvageOrigin = Pick<VolumeJob, "claim"> | { readonly lostId: string };

/**
 * Builds the recovery pod. It applies a surviving member's whole log, and writes the result to a
 * new volume as a new cluster. It uses the backup archive if that has newer data. A shard
 * without a survivor is rebuilt from the archive, or else empty.
 */
export function buildSalvagePod(
  inputs: DesiredInputs,
  job: Omit<VolumeJob, "claim"> &
    SalvageOrigin & { readonly generation: number; readonly skipArchive: boolean },
): KubeObject {
  const { cluster } = inputs;
  const backup = job.skipArchive ? undefined : cluster.spec.backup;
  const archive = backup ? ["--archive", escapeArgument(archiveUrl(backup))] : ["--skip-archive"];
  const source =
    "claim" in job
      ? ["--salvage", sourceDirectory, ...archive]
      : [backup ? "--replace" : "--abandon", job.lostId, ...(backup ? archive : [])];
  return buildToolPod(inputs, {
    ...readingVolume(job),
    command: "restore-snapshot",
    args: [...source, "--if-blank"],
    target: claimVolume(claimName(cluster.metadata.name, 0, job.generation)),
    ...(backup && { labels: { [ARCHIVE_LABEL]: storeOf(cluster).name } }),
    volumes: locationVolumes(backup),
    mounts: locationMounts(backup),
  });
}

/** Escapes a container argument, in which the kubelet would expand `$(NAME)` and `$$`. */
export function escapeArgument(argument: string): string {
  return argument.replaceAll("$", () => "$$");
}

/**
 * The user's containers that share a volume with the key service's socket. They run as sidecars, so
 * that the pod ends with the tool:
 * https://kubernetes.io/docs/concepts/workloads/pods/sidecar-containers/
 */
function keyServiceContainers(cluster: KVCluster): readonly JsonObject[] {
  const { encryption, podTemplate } = cluster.spec;
  const { initContainers = [], containers = [], volumeMounts: mounts = [] } = podTemplate;
  const socket = `${encryption.keyServiceSocket}/`;
  const shared: readonly unknown[] = mounts
    .filter(({ mountPath }) => socket.startsWith(`${mountPath}/`.replace(/\/+$/, "/")))
    .map(({ name }) => name);
  const mountsOf = ({ volumeMounts: own }: JsonObject): readonly JsonObject[] =>
    Array.isArray(own) ? own.filter(isJsonObject) : [];
  const sidecars = containers.map((container) => ({ ...container, restartPolicy: "Always" }));
  return [...initContainers, ...sidecars]
    .filter((container) => mountsOf(container).some(({ name }) => shared.includes(name)))
    .map((container) => ({ ...container, volumeMounts: mountsOf(container).filter(isUsed) }))
    .map((container) => withCurrentVolume(cluster, container));
}

export interface ToolPod {
  readonly name: string;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly labels?: Readonly<Record<string, string>>;
  readonly command: "restore" | "restore-snapshot" | "salvage" | "plan" | "test";
  readonly args: readonly string[];
  /** The volume that the restore pod reads from, which it mounts read-only. */
  readonly source: JsonObject | null;
  /** The volume that the restore pod writes the data to, or null if the pod only reads. */
  readonly target: JsonObject | null;
  /** The volumes that the pod needs in addition to those of a node. */
  readonly volumes?: readonly JsonObject[];
  readonly mounts?: readonly JsonObject[];
  readonly readinessProbe?: JsonObject;
  /** Further fields of the pod's spec. */
  readonly spec?: JsonObject;
}

/** Builds a tool's pod. The container's termination message holds the result or the error. */
export function buildToolPod(inputs: DesiredInputs, pod: ToolPod): KubeObject {
  const { cluster } = inputs;
  const { name } = cluster.metadata;
  const { source, target, readinessProbe } = pod;
  const resultFile = "/dev/termination-log";
  const data = { name: dataVolumeName(cluster), ...target };
  const needsKeyService = target !== null && cluster.spec.encryption.keyServiceSocket !== undefined;
  const initContainers = needsKeyService ? keyServiceContainers(cluster) : [];
  const container = {
    name: RESTORE_CONTAINER,
    ...baseContainer(inputs, [{ name: NAME_VARIABLE, value: podName(name, 0) }]),
    command: ["node", "/app/node/dist/backup-tool.js", pod.command],
    args: [
      ...pod.args,
      ...(needsKeyService ? ["--wait-for-key-service"] : []),
      ...["--result-file", resultFile],
    ],
    terminationMessagePath: resultFile,
    terminationMessagePolicy: "FallbackToLogsOnError",
    ...(readinessProbe && { readinessProbe }),
    volumeMounts: [
      ...(target === null ? [] : volumeMounts(inputs).filter(isUsed)),
      ...(source === null
        ? []
        : [{ name: SOURCE_VOLUME, mountPath: paths.backup, readOnly: true }]),
      ...(pod.mounts ?? []),
    ],
  };
  const isTask = valueAt(target, "persistentVolumeClaim") === undefined;
  const labels = {
    ...cluster.spec.podTemplate.labels,
    ...(isTask && { [TASK_LABEL]: pod.command }),
  };
  const annotations = { ...cluster.spec.podTemplate.annotations, ...pod.annotations };
  const metadata = childMetadata(cluster, pod.name, { annotations });
  return withIntent({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { ...metadata, labels: { ...labels, ...pod.labels, ...restorePodLabels(name) } },
    spec: {
      ...basePodSpec(cluster),
      ...(isTask ? taskPlacement(cluster) : firstVolumePlacement(cluster, memberLabels(cluster))),
      restartPolicy: "Never",
      ...pod.spec,
      ...(initContainers.length === 0 ? {} : { initContainers }),
      containers: [container],
      volumes: [
        ...(target === null ? [] : [data, ...volumes(inputs).filter(isUsed)]),
        ...(source === null ? [] : [{ name: SOURCE_VOLUME, ...source }]),
        ...(pod.volumes ?? []),
      ],
    },
  });
}
