/**
 * `kv check`: queries all members, applies the health rules that the console also uses, and reports
 * what it couldn't check.
 */

import type { KVStoreClient, ShardOptions } from "@kvcluster/client";
import {
  type Finding,
  findAccessProblems,
  findClusterProblems,
  findSecurityProblems,
  findShardProblems,
  findSlowness,
  findStoreBackupProblems,
  findUnmeasured,
  operatedBy,
  rolledBackMember,
  type Severity,
  sortFindings,
} from "@kvcluster/client/health";
import type {
  AccessRules,
  ClusterHistory,
  ClusterMember,
  ClusterSecurity,
} from "@kvcluster/protocol";
import { describePoint, findFork } from "@kvcluster/protocol";
import { printable } from "../output/load-tables.ts";
import { createClient, type Session } from "../session.ts";
import {
  atEach,
  type EndpointStatus,
  fetchStatus,
  messageOf,
  throwWhenAllFailed,
} from "./cluster.ts";

const RUNBOOKS = "docs/operations/runbooks";
const styles = { critical: "red", warning: "yellow", unknown: "yellow", advice: "dim" } as const;
/** Maximum attempts per member. Advertised addresses are often unreachable from outside. */
const MEMBER_ATTEMPTS_MAX = 3;
const BACKUP_MS = 5_000;
const SAMPLE_MS = 5_000;
/** How much metric history is fetched, with a margin in case this machine's clock is ahead. */
const HISTORY_MS = 600_000;

export interface EndpointReport {
  readonly endpoint: string;
  /** The member that advertises this address. Absent if the user gave the endpoint. */
  readonly member?: string;
  readonly response: EndpointStatus | null;
  /** The reason why the endpoint didn't respond. */
  readonly error: string;
}

export interface Observations {
  readonly reports: readonly EndpointReport[];
  readonly history: ClusterHistory;
  readonly security: ClusterSecurity;
  readonly rules: AccessRules;
}

function responsesOf(reports: readonly EndpointReport[]): readonly EndpointStatus[] {
  return reports.flatMap(({ response }) => response ?? []);
}

export function leaderResponse(reports: readonly EndpointReport[]): EndpointStatus | null {
  return responsesOf(reports).find(({ cluster }) => cluster.node.role === "leader") ?? null;
}

/** Returns the members that haven't responded. */
function unheardMembers(reports: readonly EndpointReport[]): readonly ClusterMember[] {
  const responses = responsesOf(reports);
  const members = responses.flatMap(({ cluster }) => cluster.members);
  // Behind a load balancer, count a member only if it served both of the status requests.
  const hasResponded = (name: string): boolean =>
    responses.some(({ cluster, node }) => cluster.node.name === name && node.name === name);
  return [...new Map(members.map((member) => [member.name, member])).values()].filter(
    ({ name }) => !hasResponded(name),
  );
}

/** Returns the members that haven't responded, and aren't known to be unreachable. */
function missingMembers(reports: readonly EndpointReport[]): readonly ClusterMember[] {
  const members = responsesOf(reports).flatMap(({ cluster }) => cluster.members);
  return unheardMembers(reports).filter(
    ({ name }) => !members.some((member) => member.name === name && member.healthy === false),
  );
}

async function queryMember(session: Session, member: ClusterMember): Promise<EndpointReport> {
  const { limits, ...options } = session.clientOptions;
  const source = { endpoint: member.clientAddress, member: member.name };
  try {
    await using client = await createClient({
      ...options,
      endpoints: member.clientAddress,
      limits: { ...limits, attemptsMax: MEMBER_ATTEMPTS_MAX },
    });
    return { ...source, response: await fetchStatus(client), error: "" };
  } catch (error) {
    return { ...source, response: null, error: messageOf(error) };
  }
}

async function queryEndpoints(session: Session): Promise<readonly EndpointReport[]> {
  const outcomes = await atEach(session, fetchStatus);
  throwWhenAllFailed(outcomes);
  return outcomes.map(({ endpoint, result }) =>
    result.status === "fulfilled"
      ? { endpoint, response: result.value, error: "" }
      : { endpoint, response: null, error: messageOf(result.reason) },
  );
}

async function withOtherMembers(
  session: Session,
  given: readonly EndpointReport[],
): Promise<readonly EndpointReport[]> {
  // A member that its leader doesn't hear from may be serving another history.
  const others = unheardMembers(given).map((member) => queryMember(session, member));
  return [...given, ...(await Promise.all(others))];
}

/** Gets the status of every endpoint, and then of the members that weren't among them. */
export async function queryAll(session: Session): Promise<readonly EndpointReport[]> {
  return await withOtherMembers(session, await queryEndpoints(session));
}

async function queryDetails(
  { admin }: KVStoreClient,
  at: ShardOptions = {},
): Promise<Omit<Observations, "reports">> {
  // The requests are sequential, because a node limits its concurrent requests to other members.
  return {
    rules: await admin.accessRules(),
    history: await admin.history({ ...at, everyMs: SAMPLE_MS, sinceMs: Date.now() - HISTORY_MS }),
    security: await admin.security(at),
  };
}

function findUnreachableEndpoints(reports: readonly EndpointReport[]): readonly Finding[] {
  return reports
    .filter(({ response, member }) => response === null && member === undefined)
    .map(({ endpoint, error }) => ({
      severity: "warning",
      message: `The endpoint ${endpoint} doesn't respond`,
      impact: error,
      remedy: "Start the node, or check the network. If it stopped, its last log line says why.",
    }));
}

function findUncheckedMembers(reports: readonly EndpointReport[]): readonly Finding[] {
  const missing = missingMembers(reports);
  const hasLeader = responsesOf(reports).some(({ cluster }) => cluster.leader !== null);
  const isLeaderMissing = hasLeader && leaderResponse(reports) === null;
  if (missing.length === 0 && !isLeaderMissing) return [];
  const errors = missing.map(({ name }) => {
    const error = reports.find((report) => report.member === name)?.error;
    return `${name} didn't respond${error === undefined ? "" : ` (${error})`}.`;
  });
  if (isLeaderMissing) errors.push("Only the leader knows the health of the members.");
  const operated = operatedBy(missing);
  return [
    {
      severity: "unknown",
      message: "Some members couldn't be checked",
      impact: errors.join(" "),
      remedy:
        operated === null
          ? "Run kv check inside the cluster's network, or list all nodes in --endpoints."
          : `Run kubectl kv check ${operated.name} --namespace=${operated.namespace}`,
    },
  ];
}

/** Reports members that `kv` can reach, but that didn't respond to a query from another node. */
function findMissingDetails({ reports, history, security }: Observations): readonly Finding[] {
  const responding = new Set(responsesOf(reports).map(({ node }) => node.name));
  const silent = new Map([...history.silent, ...security.silent].map((one) => [one.name, one.why]));
  return [...silent]
    .filter(([name]) => responding.has(name))
    .map(([name, why]) => ({
      severity: "unknown",
      message: `The disk, certificates and audit log of ${name} couldn't be checked`,
      impact: `Another member couldn't query it: ${why}.`,
      remedy: "Check the connections between the members, and run the check again.",
    }));
}

/** Finds rolled-back members, also ones that can't reach the members that would prove it to them. */
function findRollbacks(responses: readonly EndpointStatus[]): readonly Finding[] {
  const isDisproved = ({ clusterId, node: { lineage } }: EndpointStatus["cluster"]): boolean =>
    responses.some(({ cluster }) => {
      const other = cluster.clusterId === clusterId ? cluster.node.lineage : undefined;
      const side = lineage && other && findFork(lineage, other)?.rolledBack;
      return side === "first" || (side === "unknown" && lineage?.epochs.length === 0);
    });
  return responses.flatMap(({ node, cluster }) => {
    const stopped = node.phase === "rolledBack" ? [node.name] : [];
    const names = isDisproved(cluster) ? [cluster.node.name] : stopped;
    return names.map((name) => rolledBackMember(name, operatedBy(cluster.members)));
  });
}

/** Returns all findings, the most severe first. */
export function diagnose(observed: Observations): readonly Finding[] {
  const { reports, history, security, rules } = observed;
  const responses = responsesOf(reports);
  const leader = leaderResponse(reports);
  const best = leader ?? responses.find(({ cluster }) => cluster.leader !== null) ?? responses[0];
  const findings = [...findUnreachableEndpoints(reports), ...findUncheckedMembers(reports)];
  if (best === undefined) return findings;
  const pendingChanges = leader?.node.pendingChanges ?? [];
  const problems = [
    ...findRollbacks(responses),
    ...findClusterProblems({ status: best.cluster, history, pendingChanges }),
  ];
  return sortFindings([
    ...findings,
    ...findMissingDetails(observed),
    ...problems,
    ...findSecurityProblems(security, operatedBy(best.cluster.members)),
    ...findAccessProblems(rules),
  ]);
}

async function checkCluster(
  session: Session,
  given: readonly EndpointReport[],
): Promise<readonly Finding[]> {
  const reports = await withOtherMembers(session, given);
  const findings = diagnose({ reports, ...(await session.withClient(queryDetails)) });
  const backups = leaderResponse(reports) === null ? [] : await checkBackups(session, true);
  return sortFindings([...findings, ...backups]);
}

/** Checks one shard. Each shard is a cluster of its own, so the rules see only its members. */
async function checkShard(
  session: Session,
  given: readonly EndpointReport[],
  shard: number,
): Promise<readonly Finding[]> {
  try {
    const response = await session.withClient((client) => fetchStatus(client, { shard }));
    const reports = await withOtherMembers(session, [
      { endpoint: `shard ${shard}`, response, error: "" },
      ...given.filter((report) => report.response?.cluster.shard === shard),
    ]);
    const details = await session.withClient((client) => queryDetails(client, { shard }));
    return diagnose({ reports, ...details });
  } catch (error) {
    const message = "Its members couldn't be checked";
    return [{ severity: "unknown", message, impact: messageOf(error), remedy: "Run kv shards." }];
  }
}

/**
 * Prints and checks the store's restorable point.
 * @param isUp whether all shards are available
 */
async function checkBackups(session: Session, isUp: boolean): Promise<readonly Finding[]> {
  try {
    const status = await session.withClient(({ admin }) =>
      admin.backupStatus({ timeoutMs: BACKUP_MS }),
    );
    const end = status.periods.at(-1)?.to;
    if (end !== undefined && !session.wantsDocuments)
      await session.printLine(`The whole store is archived up to ${describePoint(end)}`);
    return findStoreBackupProblems(status, Date.now());
  } catch (error) {
    const [message, remedy] = ["The backups couldn't be checked", "Run kv backup status."];
    return isUp ? [{ severity: "unknown", message, impact: messageOf(error), remedy }] : [];
  }
}

async function checkShards(
  session: Session,
  given: readonly EndpointReport[],
): Promise<readonly Finding[]> {
  const status = await session.withClient(({ admin }) => admin.shards());
  const shared = findAccessProblems(await session.withClient(({ admin }) => admin.accessRules()));
  const numbers = status.shards.filter(({ available }) => available).map(({ number }) => number);
  const checks = numbers.map(async (shard) =>
    (await checkShard(session, given, shard))
      .filter(({ message }) => !shared.some((one) => one.message === message))
      .map((finding) => ({ ...finding, message: `Shard ${shard}: ${finding.message}` })),
  );
  const own = (await Promise.all(checks)).flat();
  if (!session.wantsDocuments)
    await session.printLine(`Checked shards: ${numbers.join(", ") || "none"}`);
  return sortFindings([
    ...findShardProblems(status),
    ...findUnreachableEndpoints(given),
    ...own,
    ...(await checkBackups(session, numbers.length === status.shards.length)),
    ...shared,
  ]);
}

/** Names the causes of slowness, and the members whose speed is unknown. */
async function checkSpeed(session: Session): Promise<readonly Finding[]> {
  try {
    const load = await session.withClient(({ admin }) => admin.load());
    return [...findSlowness(load), ...findUnmeasured(load.silent)];
  } catch (error) {
    return findUnmeasured([{ name: "the store", why: messageOf(error) }]);
  }
}

async function printFinding(session: Session, finding: Finding): Promise<void> {
  const { severity, message, impact, remedy, command, runbook } = finding;
  await session.printLine(`${session.paint(styles[severity], severity)}: ${printable(message)}`);
  await session.printLine(`  ${printable(impact)}\n  ${remedy}`);
  if (command !== undefined) await session.printLine(`  Command: ${command}`);
  if (runbook !== undefined) await session.printLine(`  Runbook: ${RUNBOOKS}/${runbook}.md`);
}

export async function check(session: Session): Promise<void> {
  const given = await queryEndpoints(session);
  const isSharded = responsesOf(given).some(({ cluster }) => cluster.shard !== undefined);
  const checks = [(isSharded ? checkShards : checkCluster)(session, given), checkSpeed(session)];
  const findings = sortFindings((await Promise.all(checks)).flat());
  if (session.wantsDocuments) await session.printDocument(findings);
  else for (const finding of findings) await printFinding(session, finding);
  const countOf = (...severities: readonly Severity[]): number =>
    findings.filter(({ severity }) => severities.includes(severity)).length;
  const urgent = countOf("critical", "warning");
  if (urgent > 0) throw new Error(`problems found: ${urgent}`);
  if (countOf("unknown") > 0) throw new Error("the check is incomplete");
  if (session.wantsDocuments) return;
  await session.printLine(session.paint("green", "No problems found."));
}
