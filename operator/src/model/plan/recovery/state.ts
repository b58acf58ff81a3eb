/**
 * The progress of a recovery from a lost quorum, derived from what exists:
 *
 * 1. Stopping: all nodes stop, so that their logs no longer change.
 * 2. Inspecting: one pod for each volume reports its last log entry.
 * 3. Salvaging: a pod copies the most advanced member, or the archive if that is ahead, to a new
 *    volume, as a new cluster. A shard without a survivor gets the archive's data, or none if the
 *    KVRestore abandons it.
 * 4. Committing: one write to the new volume's claim makes it the store.
 *
 * Until that write, the old volumes are only read, and deleting the KVRestore cancels everything.
 * docs/adr/0010-recovery.md has the reasons.
 */

import { VOLUME_MESSAGE_CHARACTERS_MAX } from "../../api/restore-schema.ts";
import type { KVRestore, VolumeReport } from "../../api/types.ts";
import { inspectionPodName, podName, salvagePodName } from "../../names.ts";
import type { Observed, ObservedClaim, RecoveryOutcome } from "../../observed.ts";
import { isShard } from "../../store.ts";
import { lostShardAdvice, restoreAdvice } from "../archive/advice.ts";
import { hasFormerClass } from "../facts/storage-move.ts";
import { currentGeneration, generationOf } from "./volume-generation.ts";

/** A pod that reads a member's volume during a recovery from a lost quorum. */
export interface RecoveryJob {
  readonly pod: string;
  readonly member: string;
  readonly claim: ObservedClaim;
  /** Identifies the KVRestore and source data, so that results of stale pods are ignored. */
  readonly subject: string;
}

/** A pod that rebuilds a shard of which no member has data. */
interface RebuildJob extends Pick<RecoveryJob, "pod" | "subject"> {
  readonly member: null;
  /** The ID of the lost cluster. */
  readonly lostId: string;
}

type Job = RecoveryJob | RebuildJob;

export type Salvage = Job & {
  /** The generation number of the volume claim that the surviving data is copied to. */
  readonly generation: number;
  /** The volume claim that the recovered data is written to. Null until it exists. */
  readonly target: ObservedClaim | null;
  /** The result of rebuilding the store from a surviving volume. Null until that pod succeeds. */
  readonly result: Extract<RecoveryOutcome, { readonly type: "restored" }> | null;
};

export interface Recovery {
  readonly request: KVRestore;
  readonly stage: "Stopping" | "Inspecting" | "NoSurvivor" | "Salvaging" | "Committing";
  readonly message: string;
  /** Whether the recovery can't continue until a person intervenes. */
  readonly isBlocked: boolean;
  /** The reports on the members' volumes that were inspected so far. */
  readonly volumes: readonly VolumeReport[];
  /** The volume inspections whose results aren't recorded in the KVRestore's status yet. */
  readonly inspections: readonly RecoveryJob[];
  readonly salvage: Salvage | null;
}

/** Returns the running recovery: an accepted KVRestore that isn't committed yet. Otherwise null. */
export function recoveryOf(observed: Observed): Recovery | null {
  const { cluster, statefulSet, pods } = observed;
  const request = observed.restores.find(
    ({ spec, status }) =>
      status?.phase === "Running" && spec.salvage.clusterId === cluster.status?.clusterId,
  );
  if (request === undefined) return null;
  const isScaledDown =
    statefulSet === null ||
    (statefulSet.replicas === 0 && statefulSet.observedGeneration >= statefulSet.generation);
  if (isScaledDown && pods.length === 0) return inspect(observed, request);
  const names = pods.map(({ name }) => name).join(", ");
  const message = `waiting for ${names === "" ? "the nodes" : names} to stop`;
  const nothing = { volumes: [], inspections: [], salvage: null };
  return { request, stage: "Stopping", message, isBlocked: false, ...nothing };
}

function inspect(observed: Observed, request: KVRestore): Recovery {
  const { name } = observed.cluster.metadata;
  const jobs = observed.claims
    .filter(({ phase, isDeleting }) => phase === "Bound" && !isDeleting)
    .map((claim): RecoveryJob => {
      const member = podName(name, claim.ordinal);
      const subject = `${request.metadata.uid}/${claim.uid}`;
      return { pod: inspectionPodName(member), member, claim, subject };
    })
    .filter(({ member }) => !request.spec.salvage.skipMembers.includes(member));
  const recorded = ({ claim }: RecoveryJob): VolumeReport | undefined =>
    request.status?.volumes?.find(({ claimUid }) => claimUid === claim.uid);
  const reportOf = (job: RecoveryJob): VolumeReport | null =>
    recorded(job) ?? toReport(job, outcomeOf(observed, job), request);
  const volumes = jobs.map(reportOf).filter((report) => report !== null);
  const inspections = jobs.filter((job) => recorded(job) === undefined);
  const known = { request, volumes, inspections, salvage: null };
  const unread = jobs.filter((job) => reportOf(job) === null);
  if (unread.length > 0) {
    return { ...known, stage: "Inspecting", ...describeJobs(observed, request, unread) };
  }
  const intact = volumes.filter(({ state }) => state === "Intact");
  const [best] = intact.toSorted(byLastEntry);
  const survivor = jobs.find(({ member }) => member === best?.name);
  const source =
    best === undefined || survivor === undefined || !hasMember(observed, intact)
      ? rebuildJob(observed, request)
      : {
          ...survivor,
          pod: salvagePodName(survivor.member),
          subject: `${survivor.subject}/${best.lastTerm}/${best.lastIndex}`,
        };
  if (source === null) {
    return {
      ...known,
      stage: "NoSurvivor",
      message: describeNoSurvivor(observed, intact),
      isBlocked: true,
    };
  }
  return { ...known, ...copy(observed, request, { source, best }) };
}

/** Returns the stages after the choice of a source. `best` is the report that it was chosen by. */
function copy(
  observed: Observed,
  request: KVRestore,
  { source, best }: { readonly source: Job; readonly best: VolumeReport | undefined },
): Pick<Recovery, "salvage" | "stage" | "message" | "isBlocked"> {
  const salvage = salvageOf(observed, source);
  if (salvage.result === null) {
    return { salvage, stage: "Salvaging", ...describeJobs(observed, request, [salvage]) };
  }
  const { lastEntry } = salvage.result;
  if (lastEntry !== undefined && lastEntry !== `${best?.lastTerm}/${best?.lastIndex}`) {
    const message =
      `the volume of ${source.member} has changed since it was inspected, so another may have ` +
      `newer data. Delete KVRestore ${request.metadata.name}, and recover again`;
    return { salvage: { ...salvage, result: null }, stage: "Salvaging", message, isBlocked: true };
  }
  const from = salvage.result.newest?.source === "Archive" ? "the archive" : source.member;
  const message = `switching to ${from === null ? "the new volume" : `the data of ${from}`}`;
  return { salvage, stage: "Committing", message, isBlocked: false };
}

/** Returns how to rebuild a shard without a survivor, or null if the KVRestore allows no way. */
function rebuildJob({ cluster }: Observed, { metadata, spec }: KVRestore): RebuildJob | null {
  const { clusterId: lostId, skipArchive, abandon } = spec.salvage;
  const readsArchive = cluster.spec.backup !== undefined && !skipArchive;
  const hasOthers = isShard(cluster) || (cluster.status?.sharding?.shards.length ?? 0) > 1;
  if (readsArchive ? !hasOthers : !(abandon && isShard(cluster))) return null;
  const pod = salvagePodName(podName(cluster.metadata.name, 0));
  const subject = `${metadata.uid}/${readsArchive ? "archive" : "empty"}`;
  return { pod, member: null, subject, lostId };
}

/**
 * Reports whether at least one inspected volume belongs to a member in the status. Without one, a
 * recovery could pick an arbitrarily old volume that a scale-down left behind.
 */
function hasMember({ cluster }: Observed, volumes: readonly VolumeReport[]): boolean {
  const members = (cluster.status?.members ?? []).map(({ name }) => name);
  return members.length === 0 || volumes.some(({ name }) => members.includes(name));
}

function describeNoSurvivor({ cluster }: Observed, retained: readonly VolumeReport[]): string {
  const advice = `no member has usable data: ${restoreAdvice(cluster)}`;
  const message = [advice, ...lostShardAdvice(cluster)].join(". ");
  if (retained.length === 0) return message;
  const names = retained.map(({ name }) => name).join(", ");
  return `${message}. The volumes of ${names} have older data, but they are no longer members`;
}

/** Sorts volumes with the most up-to-date log first, as in an election (Raft §5.4.1). */
function byLastEntry(a: VolumeReport, b: VolumeReport): number {
  return (b.lastTerm ?? 0) - (a.lastTerm ?? 0) || (b.lastIndex ?? 0) - (a.lastIndex ?? 0);
}

function outcomeOf({ recoveryPods }: Observed, job: Job): RecoveryOutcome {
  const pod = recoveryPods.find(({ name, subject }) => name === job.pod && subject === job.subject);
  return pod === undefined || pod.isLeaving ? { type: "running", problem: null } : pod.outcome;
}

function toReport(
  { member, claim }: RecoveryJob,
  outcome: RecoveryOutcome,
  { spec }: KVRestore,
): VolumeReport | null {
  if (outcome.type !== "inspected") return null;
  const { contents } = outcome;
  const volume = { name: member, claimUid: claim.uid };
  if (contents.state === "blank") return { ...volume, state: "Blank" };
  if (contents.state === "damaged") {
    const message = contents.reason.slice(0, VOLUME_MESSAGE_CHARACTERS_MAX);
    return { ...volume, state: "Damaged", message };
  }
  const { clusterId, lastTerm, lastIndex } = contents;
  return clusterId === spec.salvage.clusterId
    ? { ...volume, state: "Intact", lastTerm, lastIndex }
    : { ...volume, state: "Foreign", message: `it has data of cluster ${clusterId}` };
}

/** Returns the progress of copying a surviving member's data to a new volume claim. */
function salvageOf(observed: Observed, source: Job): Salvage {
  const { cluster, inactiveClaims = [] } = observed;
  const data = source.subject;
  const target =
    inactiveClaims
      .filter(({ salvage, isDeleting }) => salvage?.subject === data && !isDeleting)
      // Skip a pending volume claim of an old storage class: it's immutable and may never bind.
      .find((claim) => claim.phase !== "Pending" || !hasFormerClass(cluster, claim)) ?? null;
  const unused = Math.max(currentGeneration(observed), ...inactiveClaims.map(generationOf)) + 1;
  const generation = target === null ? unused : generationOf(target);
  // Tie the recovery pod to its target claim's uid, so a recreated claim can't reuse its result.
  const subject = target === null ? data : `${data}/${target.uid}`;
  const job = { ...source, subject };
  const outcome = outcomeOf(observed, job);
  const result = target !== null && outcome.type === "restored" ? outcome : null;
  return { ...job, generation, target, result };
}

function describeJobs(
  observed: Observed,
  { metadata, spec }: KVRestore,
  jobs: readonly Job[],
): Pick<Recovery, "message" | "isBlocked"> {
  const messages = jobs.map((job) => {
    const { pod, member } = job;
    const outcome = outcomeOf(observed, job);
    const skip =
      member === null
        ? `To cancel, delete KVRestore ${metadata.name}`
        : `To continue without its data, add ${member} to spec.salvage.skipMembers of KVRestore ` +
          metadata.name;
    const skipArchive = `spec.salvage.skipArchive of KVRestore ${metadata.name}`;
    if (outcome.type === "failed" && outcome.why.startsWith("ARCHIVE_REQUIRED")) {
      const why = outcome.why.replace(/\. --skip-archive.*/s, "");
      const loss = "To continue without the writes that only the archive has";
      const command = `kubectl kv recover ${observed.cluster.metadata.name} --skip-archive`;
      const remedy = `${loss}, run \`${command}\`, or set ${skipArchive}`;
      return `pod ${pod} failed: ${why}. To retry, delete the pod. ${remedy}`;
    }
    if (outcome.type === "failed") {
      return `pod ${pod} failed: ${outcome.why}. To retry, delete the pod. ${skip}`;
    }
    if (observed.recoveryPods.every(({ name }) => name !== pod)) {
      return `waiting for pod ${pod} to be created; if that fails, the KVCluster's status says why`;
    }
    const problem = outcome.type === "running" ? outcome.problem : null;
    const mountsArchive =
      (member === null || pod === salvagePodName(member)) &&
      observed.cluster.spec.backup?.persistentVolumeClaim !== undefined &&
      !spec.salvage.skipArchive;
    const other = mountsArchive ? `. If it's the archive's claim, set ${skipArchive}` : "";
    const task = member === null ? "rebuilding the shard" : `reading the volume of ${member}`;
    return problem === null
      ? `pod ${pod} is ${task}`
      : `pod ${pod} can't start: ${problem}. ${skip}${other}`;
  });
  const isBlocked = jobs.some((job) => outcomeOf(observed, job).type === "failed");
  return { message: messages.join("; "), isBlocked };
}
