/** Health rules for the leader, the quorum and each member's replication and disk. */
import type {
  ClusterHistory,
  ClusterMember,
  ClusterStatus,
  MemberHistory,
  PendingChange,
} from "@kvcluster/protocol";
import { type Finding, formatCount, kubectl, logsCommand, sortFindings } from "./finding.ts";
import { type Operated, operatedBy } from "./operator-managed.ts";

/** The p99 fsync time above which a disk is slow, as in the alert KVClusterSlowDisk. */
export const SYNC_P99_MS_MAX = 250;
/** The used fraction at which a volume is almost full, as in KVClusterDiskAlmostFull. */
export const VOLUME_USED_MAX = 0.9;
/** The lag in log entries above which a member is lagging, as in KVClusterMemberLagging. */
const LAG_MAX = 5_000;
/** How many of the latest samples the disk rule considers: a minute at the finest resolution. */
const RECENT_SAMPLES = 12;

/** The input of the health rules for a cluster. */
export interface ClusterObservation {
  /** The cluster's status, preferably from the leader, which knows each member's progress. */
  readonly status: ClusterStatus;
  /** The members' recent metrics. Without them, the rules about disks find nothing. */
  readonly history: ClusterHistory;
  /** Cluster-wide changes, such as a new encryption key, that the leader reports as pending. */
  readonly pendingChanges?: readonly PendingChange[];
}

/** A member's most severe condition. */
export type MemberState =
  | "Unreachable"
  | "Corrupt"
  | "Rolled back"
  | "Starting"
  | "Draining"
  | "Disk almost full"
  | "Slow disk"
  | "Lagging"
  | "Healthy";

/** The health of one member. Measurements are null if they are unknown. */
export interface MemberHealth {
  readonly name: string;
  readonly role: "Leader" | "Follower" | "Learner";
  readonly state: MemberState;
  /** The number of log entries by which the member lags. */
  readonly lag: number | null;
  /** The 99th percentile of the log's fsync time: the median of the recent samples. */
  readonly syncMs: number | null;
  /** The used fraction of the member's volume, from 0 to 1. */
  readonly volumeUsed: number | null;
}

/** Returns the median of the recent samples, so that one slow moment raises no warning. */
function recentMedian(values: readonly (number | null)[] = []): number | null {
  const recent = values.slice(-RECENT_SAMPLES).filter((value) => value !== null);
  return recent.sort((a, b) => a - b)[Math.floor(recent.length / 2)] ?? null;
}

/**
 * Whether a member is reachable, as the leader reports it. Without the leader's report, it's
 * reachable unless a query for its metrics was sent and got no response.
 */
function isReachable({ name, healthy }: ClusterMember, { silent }: ClusterHistory): boolean {
  const why = silent.find((member) => member.name === name)?.why;
  return healthy ?? (why === undefined || /responded with|too many queries/.test(why));
}

/** Returns how many log entries a member lags by, comparing indexes sampled at the same time. */
function lagOf({ name, matchIndex }: ClusterMember, observed: ClusterObservation): number | null {
  const { members, silent } = observed.history;
  const current = members.filter((one) => !silent.some((other) => other.name === one.name));
  const applied = current.find((one) => one.name === name)?.appliedIndex;
  const lags = [
    ...(matchIndex === undefined ? [] : [observed.status.node.commitIndex - matchIndex]),
    ...(applied === undefined ? [] : current.map(({ appliedIndex }) => appliedIndex - applied)),
  ];
  return lags.length === 0 ? null : Math.max(0, ...lags);
}

type Measurements = Pick<MemberHealth, "lag" | "syncMs" | "volumeUsed">;

function exceededLimits({ lag, syncMs, volumeUsed }: Measurements): readonly MemberState[] {
  const states: MemberState[] = [];
  if ((volumeUsed ?? 0) > VOLUME_USED_MAX) states.push("Disk almost full");
  if ((syncMs ?? 0) > SYNC_P99_MS_MAX) states.push("Slow disk");
  if ((lag ?? 0) > LAG_MAX) states.push("Lagging");
  return states;
}

function stateOf(measured: Measurements, phase: MemberHistory["phase"] = "serving"): MemberState {
  if (phase === "corrupt") return "Corrupt";
  if (phase !== "serving") return phase === "draining" ? "Draining" : "Starting";
  return exceededLimits(measured)[0] ?? "Healthy";
}

/** Returns the health of each member, sorted by name. */
export function memberHealth(observed: ClusterObservation): readonly MemberHealth[] {
  const { status, history } = observed;
  const members = status.members.map((member): MemberHealth => {
    const { name } = member;
    const isLeader = member.id === status.leader?.id;
    const role = isLeader ? "Leader" : member.role === "voter" ? "Follower" : "Learner";
    const { phase, series, volume = null } = history.members.find((one) => one.name === name) ?? {};
    const volumeUsed = volume === null ? null : 1 - volume.freeBytes / volume.sizeBytes;
    // A rolled-back member ignores its leader, which therefore reports it as unreachable.
    if (phase === "rolledBack" || !isReachable(member, history)) {
      const state = phase === "rolledBack" ? "Rolled back" : "Unreachable";
      return { name, role, state, lag: null, syncMs: null, volumeUsed };
    }
    const lag = isLeader ? null : lagOf(member, observed);
    const measured = { lag, syncMs: recentMedian(series?.stats.syncP99Ms), volumeUsed };
    return { name, role, state: stateOf(measured, phase), ...measured };
  });
  return members.sort((a, b) => (a.name < b.name ? -1 : 1));
}

interface Context {
  readonly operated: Operated | null;
  /** How many more voters can fail. Negative if the quorum is lost. */
  readonly spareVoters: number;
}

function unreachable(name: string, { operated, spareVoters }: Context): Finding {
  const failures = spareVoters === 1 ? "failure" : "failures";
  return {
    severity: "warning",
    message: `${name} is unreachable`,
    impact:
      spareVoters < 0
        ? "Too few voters are left to accept writes."
        : spareVoters === 0
          ? "Clients aren't affected, but one more failure stops all writes."
          : `Clients aren't affected. The cluster tolerates ${spareVoters} more ${failures}.`,
    remedy:
      operated === null
        ? "Check that its process is running and can reach the other members. If its volume is " +
          `lost, remove the member: kv members remove ${name}`
        : "Check why its pod isn't running. If its volume is lost, the operator replaces it.",
    command: kubectl(operated, `describe pod ${name}`),
    runbook: "KVClusterMemberUnreachable",
  };
}

/** Describes a member whose history lacks committed writes. */
export function rolledBackMember(name: string, operated: Operated | null): Finding {
  return {
    severity: "critical",
    message: `${name} was rolled back`,
    impact: "It has lost committed writes, and may have the only copy of those it accepted since.",
    remedy:
      "Put its latest disk back. Otherwise replace it if the other members serve, or else " +
      "recover the cluster.",
    command: logsCommand(operated, name),
    runbook: "KVClusterMemberRolledBack",
  };
}

function findingFor(member: MemberHealth, state: MemberState, context: Context): Finding | null {
  const { name, lag, syncMs, volumeUsed } = member;
  const { operated } = context;
  switch (state) {
    case "Unreachable":
      return unreachable(name, context);
    case "Rolled back":
      return rolledBackMember(name, operated);
    case "Corrupt":
      return {
        severity: "critical",
        message: `The data of ${name} is corrupt`,
        impact: "It rejects all requests, because its values could be wrong.",
        remedy:
          operated === null
            ? "Remove the member, delete its data and add it again."
            : "Wait for the operator to replace the member.",
        command: logsCommand(operated, name),
        runbook: "KVClusterMemberCorrupt",
      };
    case "Disk almost full":
      return {
        severity: "critical",
        message: `The disk of ${name} is ${Math.floor(100 * (volumeUsed ?? 0))}% full`,
        impact: "When only the reserve is left, it rejects writes. Reads and deletes still work.",
        remedy: "Expand the volume, or delete keys and compact the history.",
        runbook: "KVClusterDiskAlmostFull",
      };
    case "Slow disk":
      return {
        severity: "warning",
        message: `The disk of ${name} is slow`,
        impact:
          `The 99th percentile of fsync is ${Math.round(syncMs ?? 0)} ms. Every write waits for ` +
          "a majority of the disks, and a leader with a slow disk can lose its leadership.",
        remedy: "Check what else uses the disk, or move the member to a faster volume.",
        command: logsCommand(operated, name),
        runbook: "KVClusterSlowDisk",
      };
    case "Lagging":
      return {
        severity: "warning",
        message: `${name} is ${formatCount(lag ?? 0)} log entries behind`,
        impact: "Reads on this member are slow, and so are writes if another member fails.",
        remedy: "Give it more CPU or a faster volume, or move it to a less busy machine.",
        runbook: "KVClusterMemberLagging",
      };
    case "Starting":
    case "Draining":
    case "Healthy":
      return null;
  }
}

function findMemberProblems(member: MemberHealth, context: Context): readonly Finding[] {
  const isDown = ["Unreachable", "Corrupt", "Rolled back"].includes(member.state);
  const states = isDown ? [member.state] : exceededLimits(member);
  return states.flatMap((state) => findingFor(member, state, context) ?? []);
}

const noLeader: Finding = {
  severity: "critical",
  message: "The cluster has no leader",
  impact: "Writes and linearizable reads fail.",
  remedy: "Restore the unhealthy voters. Don't remove any voter until a majority is up.",
  runbook: "KVClusterNoLeader",
};

const quorumAtRisk: Finding = {
  severity: "critical",
  message: "The cluster can't tolerate another failure",
  impact: "Too many voters are unreachable. If one more fails, the quorum is lost.",
  remedy: "Don't restart or drain any other member until the missing ones are back.",
  runbook: "KVClusterQuorumAtRisk",
};

function tooFewVoters(operated: Operated | null): Finding {
  const setting = operated === null ? "" : " (spec.replicas)";
  return {
    severity: "advice",
    message: "The cluster has fewer than three voters",
    impact: "Writes stop if one fails.",
    remedy: `Run three${setting}, or five to tolerate two failures.`,
  };
}

function pendingUpgrade({ to, awaited }: PendingChange): Finding {
  return {
    severity: "advice",
    message: `Feature version ${to} isn't enabled yet`,
    impact: `It isn't supported by ${awaited.join(", ")}.`,
    remedy:
      "Upgrade these members to the version that the others run, and remove their setting " +
      "replica.featureVersionMax.",
  };
}

/** Returns what is wrong with the cluster and its members, the most severe first. */
export function findClusterProblems(observed: ClusterObservation): readonly Finding[] {
  const { status, pendingChanges = [] } = observed;
  const members = memberHealth(observed);
  const voters = members.filter(({ role }) => role !== "Learner");
  const down = voters.filter(
    ({ state }) => state === "Unreachable" || state === "Rolled back",
  ).length;
  const operated = operatedBy(status.members);
  const spareVoters = Math.ceil(voters.length / 2) - 1 - down;
  const findings: Finding[] = [];
  if (status.leader === null) findings.push(noLeader);
  else if (down > 0 && spareVoters <= 0) findings.push(quorumAtRisk);
  if (voters.length < 3) findings.push(tooFewVoters(operated));
  return sortFindings([
    ...findings,
    ...members.flatMap((member) => findMemberProblems(member, { operated, spareVoters })),
    ...pendingChanges.filter(({ change }) => change !== "sealingKey").map(pendingUpgrade),
  ]);
}
