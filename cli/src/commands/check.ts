/** `kv check`: asks all members how they are, and says what to do. */

import type { KVStoreClient } from "@kvcluster/client";
import type { ClusterStatus, NodeStatus } from "@kvcluster/protocol";
import type { Command } from "commander";
import { actionOf, createClient, type Session } from "../session.ts";
import type { CliStreams } from "../streams.ts";
import { atEach, messageOf, throwWhenAllFailed } from "./cluster.ts";
import { diagnose, type EndpointReport, type Finding, unaskedMembers } from "./diagnosis.ts";

const RUNBOOKS = "docs/operations/runbooks";
const styles = { critical: "red", warning: "yellow", unknown: "yellow", advice: "dim" } as const;

/** From outside, their addresses often lead nowhere. */
const MEMBER_ATTEMPTS_MAX = 3;

/** The exit code says it, too, for scripts and timers. */
class UnhealthyError extends Error {
  override readonly name = "UnhealthyError";
}

async function ask(
  client: KVStoreClient,
): Promise<{ readonly cluster: ClusterStatus; readonly node: NodeStatus }> {
  return {
    cluster: await client.cluster(),
    node: await client.status(),
  };
}

async function askEach(session: Session): Promise<EndpointReport[]> {
  const outcomes = await atEach(session, ask);
  throwWhenAllFailed(outcomes);
  return outcomes.map(({ endpoint, result }) =>
    result.status === "fulfilled"
      ? { endpoint, response: result.value, error: "" }
      : { endpoint, response: null, error: messageOf(result.reason) },
  );
}

/** The members that no endpoint has responded for, at the addresses that they announce. */
async function askMembers(
  session: Session,
  reports: readonly EndpointReport[],
): Promise<readonly EndpointReport[]> {
  const { limits, ...options } = session.clientOptions;
  const own = { ...limits, attemptsMax: MEMBER_ATTEMPTS_MAX };
  return await Promise.all(
    unaskedMembers(reports).map(async ({ name: member, clientAddress: endpoint }) => {
      try {
        await using client = await createClient({ ...options, endpoints: endpoint, limits: own });
        return { endpoint, member, response: await ask(client), error: "" };
      } catch (error) {
        return { endpoint, member, response: null, error: messageOf(error) };
      }
    }),
  );
}

/** Every endpoint, and every member. */
export async function askAll(session: Session): Promise<readonly EndpointReport[]> {
  const named = await askEach(session);
  return [...named, ...(await askMembers(session, named))];
}

async function printFinding(session: Session, finding: Finding): Promise<void> {
  const { severity, message, remedy, runbook } = finding;
  await session.printLine(`${session.paint(styles[severity], severity)}: ${message}`);
  await session.printLine(`  ${remedy}`);
  if (runbook !== undefined) await session.printLine(`  More: ${RUNBOOKS}/${runbook}.md`);
}

async function check(session: Session): Promise<void> {
  const reports = await askAll(session);
  const rules = await session.withClient(({ admin }) => admin.accessRules());
  const findings = diagnose(reports, Date.now(), rules);
  if (session.wantsDocuments) await session.printDocument(findings);
  else for (const finding of findings) await printFinding(session, finding);
  const countOf = (...severities: readonly Finding["severity"][]): number =>
    findings.filter(({ severity }) => severities.includes(severity)).length;
  const urgent = countOf("critical", "warning");
  if (urgent > 0) throw new UnhealthyError(`problems found: ${urgent}`);
  if (countOf("unknown") > 0) throw new UnhealthyError("the check is incomplete");
  if (!session.wantsDocuments)
    await session.printLine(session.paint("green", "No problems found."));
}

export function addCheckCommand(program: Command, streams: CliStreams): void {
  program
    .command("check")
    .description("find problems of the cluster, and say what to do about them")
    .addHelpText("after", "\nExample:\n  kv check || page-somebody")
    .action(actionOf(streams, check));
}
