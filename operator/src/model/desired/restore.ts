/**
 * What restores a backup or salvages a member: the volume claim of the first node, which the
 * StatefulSet adopts later, and a pod that writes the data there. It is a separate pod because all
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
  RESTORE_ANNOTATION,
  RESTORE_CONTAINER,
  restorePodLabels,
  restorePodName,
  SHARDS_MAX,
  SUBJECT_ANNOTATION,
  shardName,
} from "../names.ts";
import { shardNumberOf, storeLabels, storeOf } from "../store.ts";
import { archiveUrl, locationMounts, locationVolumes } from "./archive/location.ts";
import type { DesiredInputs } from "./inputs.ts";
import { withIntent } from "./intent.ts";
import { isJsonObject, type JsonObject } from "./json.ts";
import { childMetadata, claimMetadata, controllerRef } from "./metadata.ts";
import { baseContainer } from "./pod/node-container.ts";
import { basePodSpec, podSecurityContext } from "./pod/pod-template.ts";
import { dataVolumeName, volumeMounts, volumes, withCurrentVolume } from "./pod/volumes.ts";
import { claimSpec, newClaimAnnotations } from "./stateful-set.ts";

/** Volumes of a node that a restore doesn't need. Those of the user may have a private CA. */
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
  /** Mounted at `paths.backup`. */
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

/** The claim that a backup is restored to. */
export function buildRestoreClaim({ cluster }: DesiredInputs): KubeObject {
  return buildFirstClaim(cluster, {
    generation: cluster.status?.volumeGeneration ?? 1,
    annotations: { [RESTORE_ANNOTATION]: storeOf(cluster).uid },
    owner: controllerRef(cluster),
  });
}

interface SalvageClaim {
  readonly request: KVRestore;
  readonly subject: string;
  readonly generation: number;
}

/** The claim that a recovery writes to. Deleting the KVRestore before the commit deletes it. */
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
  // Provisioners read some of the spec's annotations when they create the volume.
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
    command: "restore",
    args: [...args, ...shardArguments(cluster), "--if-blank"],
    source: volume,
    target: claimVolume(claimName(name, 0, cluster.status?.volumeGeneration)),
    spec: {
      // Makes backups readable that another user has written.
      securityContext: { ...podSecurityContext(cluster), fsGroupChangePolicy: "Always" },
      activeDeadlineSeconds: restore.timeoutSeconds,
    },
  });
}

export function claimVolume(name: string): JsonObject {
  return { persistentVolumeClaim: { claimName: name } };
}

/** The value of `--shards`. It names every possible shard: the backup has the number. */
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

/** They are the same for all shards. */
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

/** A member's data directory, with its volume mounted as the source. */
const sourceDirectory = paths.dataDir.replace(paths.volume, paths.backup);

// The mount is read-only, but not the claim: a file system may have to replay its journal.
function readingVolume({ pod, claim, subject }: VolumeJob): Pick<ToolPod, VolumeJobField> {
  return {
    name: pod,
    annotations: { [SUBJECT_ANNOTATION]: subject },
    source: { persistentVolumeClaim: { claimName: claim.name } },
  };
}
type VolumeJobField = "name" | "annotations" | "source";

/** Reports the last log entry on a member's volume. */
export function buildInspectionPod(inputs: DesiredInputs, job: VolumeJob): KubeObject {
  return buildToolPod(inputs, {
    ...readingVolume(job),
    command: "salvage",
    args: [sourceDirectory, "--dry-run"],
    target: null,
  });
}

/**
 * Applies a member's whole log, and writes the result to a new volume as a new cluster. It uses the
 * archive where that is ahead.
 */
export function buildSalvagePod(
  inputs: DesiredInputs,
  job: VolumeJob & { readonly generation: number; readonly skipArchive: boolean },
): KubeObject {
  const { cluster } = inputs;
  const backup = job.skipArchive ? undefined : cluster.spec.backup;
  const archive = backup ? ["--archive", escapeArgument(archiveUrl(backup))] : ["--skip-archive"];
  return buildToolPod(inputs, {
    ...readingVolume(job),
    command: "restore",
    args: ["--salvage", sourceDirectory, ...archive, "--if-blank"],
    target: claimVolume(claimName(cluster.metadata.name, 0, job.generation)),
    ...(backup && { labels: { [ARCHIVE_LABEL]: storeOf(cluster).name } }),
    volumes: locationVolumes(backup),
    mounts: locationMounts(backup),
  });
}

/** The kubelet expands `$(NAME)` and `$$` in arguments. */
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
  /** Default: `snapshot-tool`. */
  readonly tool?: "backup-tool";
  readonly command: "restore" | "salvage" | "plan" | "test";
  readonly args: readonly string[];
  /** The volume that is mounted read-only at `paths.backup`. */
  readonly source: JsonObject | null;
  /** The volume that takes the place of the node's data volume. Null: it only reads. */
  readonly target: JsonObject | null;
  /** In addition to those of a node. */
  readonly volumes?: readonly JsonObject[];
  readonly mounts?: readonly JsonObject[];
  readonly readinessProbe?: JsonObject;
  /** Further fields of the pod's spec. */
  readonly spec?: JsonObject;
}

/** Its result, or the reason why it failed, is the container's termination message. */
export function buildToolPod(inputs: DesiredInputs, pod: ToolPod): KubeObject {
  const { cluster } = inputs;
  const { name } = cluster.metadata;
  const { source, target, readinessProbe, tool = "snapshot-tool" } = pod;
  const resultFile = "/dev/termination-log";
  const data = { name: dataVolumeName(cluster), ...target };
  const needsKeyService = target !== null && cluster.spec.encryption.keyServiceSocket !== undefined;
  const initContainers = needsKeyService ? keyServiceContainers(cluster) : [];
  const container = {
    name: RESTORE_CONTAINER,
    ...baseContainer(inputs, [{ name: NAME_VARIABLE, value: podName(name, 0) }]),
    command: ["node", `/app/node/dist/${tool}.js`, pod.command],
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
  const { labels } = cluster.spec.podTemplate;
  const annotations = { ...cluster.spec.podTemplate.annotations, ...pod.annotations };
  const metadata = childMetadata(cluster, pod.name, { annotations });
  return withIntent({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { ...metadata, labels: { ...labels, ...pod.labels, ...restorePodLabels(name) } },
    spec: {
      ...basePodSpec(cluster),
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
