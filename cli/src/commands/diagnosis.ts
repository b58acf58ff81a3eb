/** What is wrong with a cluster and what to do about it, in the words of the runbooks. Pure. */

import type { Operated } from "@kvcluster/client/internal";
import { operatedBy } from "@kvcluster/client/internal";
import type { AccessRules, ClusterStatus, NodeStatus } from "@kvcluster/protocol";
import { findAccessProblems } from "./access-findings.ts";

export interface Finding {
  /**
   * critical: requests fail, or one more failure makes them fail. unknown: something couldn't be
   * checked.
   */
  readonly severity: "critical" | "warning" | "unknown" | "advice";
  readonly message: string;
  readonly remedy: string;
  /** Its page in docs/operations/runbooks. */
  readonly runbook?: string;
}

export interface EndpointReport {
  readonly endpoint: string;
  /** The member that announces this address. Left out: the user named the endpoint. */
  readonly member?: string;
  readonly response: { readonly cluster: ClusterStatus; readonly node: NodeStatus } | null;
  /** Why there is no response. */
  readonly error: string;
}

/** As in the alert KVClusterMemberLagging. */
const LAG_MAX = 5_000;
const CERTIFICATE_DAYS_MIN = 7;
const DAY_MS = 86_400_000;

type Response = NonNullable<EndpointReport["response"]>;
type Member = ClusterStatus["members"][number];

function findUnreachable(reports: readonly EndpointReport[]): Finding[] {
  return reports.flatMap(({ response, error, member }) => {
    if (response !== null || member !== undefined) return [];
    const remedy =
      "Start the node, or check the network on the way. Its last log line says why it stopped.";
    return [{ severity: "warning", message: `An endpoint doesn't respond: ${error}`, remedy }];
  });
}

/** Both parts of a response: behind a balancer, they may come from different nodes. */
function isAbout({ cluster, node }: Response, name: string): boolean {
  return cluster.node.name === name && node.name === name;
}

/** Members that haven't responded, except those that the leader knows to be silent. */
export function unaskedMembers(reports: readonly EndpointReport[]): readonly Member[] {
  const responses = reports.flatMap(({ response }) => response ?? []);
  const members = responses.flatMap(({ cluster }) => cluster.members);
  const isSilent = (name: string): boolean =>
    members.some((member) => member.name === name && member.healthy === false);
  return [...new Map(members.map((member) => [member.name, member])).values()].filter(
    ({ name }) => !isSilent(name) && !responses.some((response) => isAbout(response, name)),
  );
}

/**
 * What couldn't be checked. Members announce addresses for each other, which may lead nowhere from
 * outside.
 * @param leading null: the leader didn't respond
 */
function findUnchecked(reports: readonly EndpointReport[], leading: Response | null): Finding[] {
  const unasked = unaskedMembers(reports);
  const isLed = reports.some(({ response }) => (response?.cluster.leader ?? null) !== null);
  const isLeaderMissing = leading === null && isLed;
  if (unasked.length === 0 && !isLeaderMissing) return [];
  const errors = unasked.map(({ name }) => {
    const error = reports.find((report) => report.member === name)?.error;
    return `${name} didn't answer${error === undefined ? "" : ` (${error})`}.`;
  });
  const missing = "Without the leader's response, nothing is known about the members' health.";
  const operated = operatedBy(unasked);
  return [
    {
      severity: "unknown",
      message: [...errors, ...(isLeaderMissing ? [missing] : [])].join(" "),
      remedy:
        operated === null
          ? "Run kv check inside the cluster's network, or name all nodes with --endpoints."
          : `Run kubectl kv check ${operated.name} --namespace=${operated.namespace}`,
    },
  ];
}

/** On Kubernetes, the operator adds and removes members. */
function remedyForSilent(name: string, operated: Operated | null): string {
  if (operated === null) {
    return `Bring ${name} back. If its volume is lost, remove it: kv members remove ${name}`;
  }
  const describe = `kubectl describe --namespace=${operated.namespace}`;
  return (
    `See why its pod isn't running: ${describe} pod ${name}. If its volume is lost, the operator ` +
    `replaces the member: ${describe} kvcluster ${operated.name}`
  );
}

function findVoterProblems({ members }: ClusterStatus): Finding[] {
  const voters = members.filter(({ role }) => role === "voter");
  const silent = members.filter(({ healthy }) => healthy === false);
  const majority = Math.floor(voters.length / 2) + 1;
  const responding = voters.filter(({ healthy }) => healthy !== false).length;
  const operated = operatedBy(members);
  const findings: Finding[] = silent.map(({ name }) => ({
    severity: "warning",
    message: `The leader can't reach ${name}.`,
    remedy: remedyForSilent(name, operated),
    runbook: "KVClusterMemberUnreachable",
  }));
  if (responding <= majority && responding < voters.length) {
    findings.unshift({
      severity: "critical",
      message: "The cluster can't survive another failure: too many voters are unreachable.",
      remedy: "Don't restart or drain any other node until the missing ones are back.",
      runbook: "KVClusterQuorumAtRisk",
    });
  }
  if (voters.length < 3) {
    const setting = operated === null ? "" : " (spec.replicas)";
    findings.push({
      severity: "advice",
      message: "There are fewer than three voters, so writes stop when one fails.",
      remedy: `Run three${setting}, or five to survive two failures.`,
    });
  }
  return findings;
}

function findLagging({ members, node }: ClusterStatus): Finding[] {
  return members.flatMap(({ name, healthy, matchIndex = node.commitIndex }) => {
    const lag = node.commitIndex - matchIndex;
    if (healthy === false || lag <= LAG_MAX) return [];
    return [
      {
        severity: "warning",
        message: `${name} is ${lag} log entries behind the leader.`,
        remedy: "Give it more CPU or a faster volume, or move it to a less busy machine.",
        runbook: "KVClusterMemberLagging",
      },
    ];
  });
}

function findCertificates(responses: readonly Response[], nowMs: number): Finding[] {
  // A balancer and the node itself may have given the same one.
  const byName = new Map(responses.map((response) => [response.node.name, response]));
  return [...byName.values()].flatMap(({ node: { name, certificateNotAfter } }) => {
    if (certificateNotAfter === undefined) return [];
    const days = Math.floor((Date.parse(certificateNotAfter) - nowMs) / DAY_MS);
    if (days >= CERTIFICATE_DAYS_MIN) return [];
    return [
      {
        severity: "critical",
        message: `The certificate of ${name} expires in ${days} days.`,
        remedy: "Replace the certificate and its key. The node loads them without a restart.",
        runbook: "KVClusterCertificateExpiring",
      },
    ];
  });
}

function findPending({ node }: Response): Finding[] {
  return node.pendingChanges.map(({ change, to, awaited }) => {
    const isKey = change === "sealingKey";
    const what = isKey ? `encryption key ${to}` : `feature version ${to}`;
    return {
      severity: "advice",
      message: `The cluster will use ${what} once ${awaited.join(", ")} can, too.`,
      remedy: isKey
        ? "Put the key into the key ring file of these nodes."
        : "Upgrade these nodes to the version that the others have.",
    };
  });
}

const order = { critical: 0, warning: 1, unknown: 2, advice: 3 } as const;

/** The most severe first. @param rules null: they aren't known */
export function diagnose(
  reports: readonly EndpointReport[],
  nowMs: number,
  rules: AccessRules | null = null,
): Finding[] {
  const responses = reports.flatMap(({ response }) => response ?? []);
  const leading = responses.find(({ cluster }) => cluster.node.role === "leader") ?? null;
  const findings = [
    ...findUnreachable(reports),
    ...findUnchecked(reports, leading),
    ...findCertificates(responses, nowMs),
    ...(rules === null ? [] : findAccessProblems(rules)),
  ];
  if (leading !== null) {
    const { cluster } = leading;
    findings.push(...findVoterProblems(cluster), ...findLagging(cluster), ...findPending(leading));
  } else if (responses.every(({ cluster }) => cluster.leader === null)) {
    findings.push({
      severity: "critical",
      message: "The cluster has no leader, so writes fail.",
      remedy: "Restore the unhealthy voters. Don't remove any voter until a majority is up.",
      runbook: "KVClusterNoLeader",
    });
  }
  return findings.sort((a, b) => order[a.severity] - order[b.severity]);
}
