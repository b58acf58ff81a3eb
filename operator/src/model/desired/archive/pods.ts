/** Builds the pods that plan a restore, run it, keep a standby current, or test a backup. */
import { formatTarget, parseTarget } from "@kvcluster/protocol";
import { RESTORE_TIMEOUT_SECONDS } from "../../api/bootstrap-schema.ts";
import type { ArchiveLocation, KVCluster } from "../../api/types.ts";
import type { KubeObject } from "../../kube-object.ts";
import {
  ACCEPT_LOSS_ANNOTATION,
  ARCHIVE_LABEL,
  archiveVolumes,
  claimName,
  PLAN_ANNOTATION,
  paths,
  planPodName,
  REQUEST_ANNOTATION,
  restorePodName,
} from "../../names.ts";
import { hasSharding, namesOf, storeOf } from "../../store.ts";
import { parseTime } from "../../time.ts";
import type { DesiredInputs } from "../inputs.ts";
import type { JsonObject } from "../json.ts";
import { childMetadata } from "../metadata.ts";
import {
  buildToolPod,
  claimVolume,
  escapeArgument,
  firstMembers,
  type ToolPod,
} from "../restore.ts";
import { stableHash } from "../stable-hash.ts";
import { claimSpec } from "../stateful-set.ts";
import {
  type ArchiveRestore,
  archiveIdentity,
  archiveRestoreOf,
  archiveUrl,
  locationMounts,
  locationVolumes,
} from "./location.ts";

/** The standby's status file. /dev/shm is writable even with a read-only root file system. */
const STATUS_FILE = "/dev/shm/caught-up.json";
const RECOVERY_KEY = "recovery-key";

type ArchivePod = Omit<ToolPod, "source">;

function option(name: string, value: string | number | undefined): readonly string[] {
  return value === undefined ? [] : [name, String(value)];
}

function buildPod(inputs: DesiredInputs, location: ArchiveLocation, pod: ArchivePod): KubeObject {
  const args = [archiveUrl(location), ...pod.args, "--scratch", paths.volume];
  return buildToolPod(inputs, {
    ...pod,
    // Escape the arguments, because a restore plan contains user-defined prefixes.
    args: args.map(escapeArgument),
    source: null,
    labels: { [ARCHIVE_LABEL]: storeOf(inputs.cluster).name },
    volumes: [...locationVolumes(location), ...(pod.volumes ?? [])],
    mounts: [...locationMounts(location), ...(pod.mounts ?? [])],
    // A short grace period is enough, because the backup tool can safely be killed at any time.
    spec: { terminationGracePeriodSeconds: 2, ...pod.spec },
  });
}

/** Builds a pod that reads the archive. Only such pods mount the private recovery key. */
function buildReader(inputs: DesiredInputs, restore: ArchiveRestore, pod: ArchivePod): KubeObject {
  const { recoveryKeySecret: named } = restore;
  const name = archiveVolumes.recoveryKey;
  const secret = {
    secretName: named ?? namesOf(inputs.cluster).recoveryKeySecret,
    items: [{ key: RECOVERY_KEY, path: RECOVERY_KEY }],
    defaultMode: 0o400,
    // Start the pod even without the Secret, so the backup tool reports the missing recovery key.
    optional: true,
  };
  const flag = named === undefined ? "--optional-recovery-key" : "--recovery-key";
  return buildPod(inputs, restore, {
    ...pod,
    args: [...pod.args, flag, `${paths.recoveryKey}/${RECOVERY_KEY}`],
    volumes: [{ name, secret }, ...(pod.volumes ?? [])],
    mounts: [{ name, mountPath: paths.recoveryKey, readOnly: true }, ...(pod.mounts ?? [])],
  });
}

/** Returns a scratch volume that has room for one shard and is deleted with its pod. */
function scratchVolume(cluster: KVCluster): JsonObject {
  return { ephemeral: { volumeClaimTemplate: { spec: claimSpec(cluster) } } };
}

function keyArguments({ spec }: KVCluster): readonly string[] {
  return [
    "--key-ring",
    paths.keyRing,
    ...option("--key-service", spec.encryption.keyServiceSocket),
  ];
}

/** Hashes the spec's restore settings. A restore is planned again when this hash changes. */
export function requestOf({ spec }: KVCluster, restore: ArchiveRestore): string {
  const { timeline, toTime, toRevision, asOf, ifEmpty, follow } = restore;
  // Hash a standby's shard count too, so that raising it rescans the archive for new shards.
  const shards = follow ? spec.sharding?.shards : undefined;
  const archive = archiveIdentity(restore);
  return stableHash({ archive, timeline, toTime, toRevision, asOf, ifEmpty, follow, shards });
}

/** Like `requestOf`, for a restore from an archive or a file. Undefined if there is none. */
export function restoreRequestOf(cluster: KVCluster): string | undefined {
  const archive = archiveRestoreOf(cluster);
  if (archive !== null) return requestOf(cluster, archive);
  const { restore } = cluster.spec.bootstrap;
  return restore && stableHash([restore.persistentVolumeClaim ?? null, restore.http?.url ?? null]);
}

/** Identifies the data that belongs on a restore's volume. A standby always keeps its volume. */
export function restoreSourceOf(cluster: KVCluster): string {
  return archiveRestoreOf(cluster)?.follow ? "standby" : (restoreRequestOf(cluster) ?? "none");
}

/** Returns the time or revision to restore. An age counts back from the cluster's creation. */
function pointOf(
  { metadata }: KVCluster,
  { toTime, toRevision }: ArchiveRestore,
): string | undefined {
  if (toTime === undefined) return toRevision?.toString();
  const createdMs = parseTime(metadata.creationTimestamp ?? "");
  const isAge = parseTime(toTime) === null;
  const target = isAge && createdMs !== null ? parseTarget(toTime, createdMs) : null;
  return target === null ? toTime : formatTarget(target);
}

/** Builds the pod that reads the archive and picks one restore point for all shards. */
export function buildPlanPod(inputs: DesiredInputs, restore: ArchiveRestore): KubeObject {
  const { cluster } = inputs;
  const { name, namespace, uid, annotations } = cluster.metadata;
  return buildReader(inputs, restore, {
    name: planPodName(name),
    annotations: { [REQUEST_ANNOTATION]: requestOf(cluster, restore) },
    command: "plan",
    args: [
      ...option("--timeline", restore.timeline),
      ...option("--to", pointOf(cluster, restore)),
      ...option("--promote", restore.promote?.toLowerCase()),
      ...option("--standby", restore.follow ? uid : undefined),
      ...(restore.follow && restore.promote === undefined ? ["--follow"] : []),
      ...(annotations?.[ACCEPT_LOSS_ANNOTATION] === "true" ? ["--accept-loss"] : []),
      ...(restore.ifEmpty === "StartBlank"
        ? ["--allow-empty", `--owner=${namespace}/${name}`]
        : []),
      ...keyArguments(cluster),
    ],
    // Give the pod scratch space, as reading the shard map may require restoring a shard.
    target: hasSharding(cluster) ? scratchVolume(cluster) : { emptyDir: {} },
    spec: { restartPolicy: "OnFailure" },
  });
}

function restoring(cluster: KVCluster, args: readonly string[]): ArchivePod {
  const { name } = cluster.metadata;
  return {
    name: restorePodName(name),
    command: "restore",
    args: [...args, ...option("--shards", firstMembers(cluster)), "--if-blank"],
    target: claimVolume(claimName(name, 0, cluster.status?.volumeGeneration)),
  };
}

export function buildArchiveRestorePod(
  inputs: DesiredInputs,
  restore: ArchiveRestore,
  plan: string,
): KubeObject {
  return buildReader(inputs, restore, {
    ...restoring(inputs.cluster, ["--plan", plan]),
    spec: { activeDeadlineSeconds: restore.timeoutSeconds },
  });
}

/** Builds a standby's pod, which replays the archive until an annotation promotes it. */
export function buildFollowerPod(inputs: DesiredInputs, restore: ArchiveRestore): KubeObject {
  const name = archiveVolumes.plan;
  const fieldRef = { fieldPath: `metadata.annotations['${PLAN_ANNOTATION}']` };
  return buildReader(inputs, restore, {
    ...restoring(inputs.cluster, [
      ...["--follow", "--plan-file", `${paths.plan}/plan.json`, "--status-file", STATUS_FILE],
      ...option("--timeline", restore.timeline),
    ]),
    volumes: [{ name, downwardAPI: { items: [{ path: "plan.json", fieldRef }] } }],
    mounts: [{ name, mountPath: paths.plan, readOnly: true }],
    readinessProbe: { exec: { command: ["test", "-e", STATUS_FILE] }, timeoutSeconds: 5 },
    spec: { restartPolicy: "OnFailure" },
  });
}

/** The CronJob of `spec.backup.test`. The tool records the outcome in the archive. */
export function restoreTests(inputs: DesiredInputs): readonly KubeObject[] {
  const { cluster } = inputs;
  const { backup, replicas } = cluster.spec;
  const timeline = cluster.status?.backup?.timeline;
  if (backup?.test.enabled !== true || timeline === undefined) return [];
  const name = namesOf(cluster).restoreTest;
  const { metadata, spec } = buildPod(inputs, backup, {
    name,
    command: "test",
    args: ["--timeline", timeline, ...keyArguments(cluster)],
    target: scratchVolume(cluster),
  });
  const { annotations } = cluster.spec.podTemplate;
  const job: JsonObject = {
    backoffLimit: 1,
    activeDeadlineSeconds: RESTORE_TIMEOUT_SECONDS,
    // Delete a finished Job after an hour, because its volume exists as long as its pod.
    ttlSecondsAfterFinished: 3600,
    template: { metadata: { labels: metadata.labels, annotations }, spec },
  };
  const { schedule, timeZone } = backup.test;
  const policy = { schedule, timeZone, suspend: replicas === 0, concurrencyPolicy: "Forbid" };
  return [
    {
      apiVersion: "batch/v1",
      kind: "CronJob",
      metadata: childMetadata(cluster, name),
      spec: { ...policy, successfulJobsHistoryLimit: 1, jobTemplate: { spec: job } },
    },
  ];
}
