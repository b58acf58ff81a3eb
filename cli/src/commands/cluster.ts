/** `kv status members leader hash`: the cluster and its operation. */

import type { KVStoreClient } from "@kvcluster/client";
import { KVClientError } from "@kvcluster/client/internal";
import type { ClusterStatus, NodeStatus, PendingChange } from "@kvcluster/protocol";
import type { Command } from "commander";
import { actionOf, createClient, type Session } from "../session.ts";
import { assertNamed } from "../settings.ts";
import type { CliStreams } from "../streams.ts";

/** Runs a task against each endpoint on its own; a failure is a result too. */
export async function atEach<T>(
  session: Session,
  task: (client: KVStoreClient) => Promise<T>,
): Promise<readonly { endpoint: string; result: PromiseSettledResult<T> }[]> {
  const options = session.clientOptions;
  const { parseEndpoints } = await import("@kvcluster/client");
  const endpoints = parseEndpoints(options.endpoints, options.tls);
  const results = await Promise.allSettled(
    endpoints.map(async (endpoint) => {
      const client = await createClient({ ...options, endpoints: endpoint });
      try {
        return await task(client);
      } finally {
        await client.close();
      }
    }),
  );
  return results.map((result, i) => ({ endpoint: endpoints[i] ?? "", result }));
}

type Outcomes = readonly { readonly result: PromiseSettledResult<unknown> }[];

/** The first failure is the command's, after the others' results were shown. */
function throwWhenAnyFailed(outcomes: Outcomes): void {
  const failed = outcomes.find(({ result }) => result.status === "rejected");
  if (failed?.result.status === "rejected") throw failed.result.reason;
}

/** Every endpoint failed: there is nothing to show. */
export function throwWhenAllFailed(outcomes: Outcomes): void {
  if (outcomes.every(({ result }) => result.status === "rejected")) throwWhenAnyFailed(outcomes);
}

export function messageOf(reason: unknown): string {
  return reason instanceof Error ? reason.message : String(reason);
}

export interface EndpointStatus {
  readonly cluster: ClusterStatus;
  readonly node: NodeStatus;
}

export async function fetchStatus(client: KVStoreClient): Promise<EndpointStatus> {
  return { cluster: await client.cluster(), node: await client.status() };
}

interface StatusFlags {
  readonly config?: boolean;
}

async function status(
  session: Session,
  _words: readonly string[],
  flags: StatusFlags,
): Promise<void> {
  const outcomes = await atEach(session, fetchStatus);
  throwWhenAllFailed(outcomes);
  const responded = outcomes.flatMap(({ result }) =>
    result.status === "fulfilled" ? [result.value] : [],
  );
  if (session.wantsDocuments) {
    const documents = outcomes.map(({ endpoint, result }) =>
      result.status === "fulfilled"
        ? { endpoint, ...result.value }
        : { endpoint, error: messageOf(result.reason) },
    );
    await session.printDocument(documents);
  } else {
    const rows = outcomes.map(({ endpoint, result }) =>
      result.status === "fulfilled"
        ? [endpoint, ...statsOf(result.value)]
        : [endpoint, "-", messageOf(result.reason)],
    );
    await session.printTable([statusHead, ...rows]);
    await printResponses(session, responded, flags);
  }
  throwWhenAnyFailed(outcomes);
  if (responded.some(({ cluster }) => cluster.leader !== null)) return;
  throw new KVClientError("NO_LEADER", { message: "the cluster has no leader", retryable: true });
}

async function printResponses(
  session: Session,
  responded: readonly EndpointStatus[],
  flags: StatusFlags,
): Promise<void> {
  // The leader knows who is healthy and how far each member is.
  const best = responded.find(({ cluster }) => cluster.node.role === "leader") ?? responded[0];
  if (best !== undefined) {
    await session.printLine("");
    await printMembers(session, best.cluster);
    for (const change of best.node.pendingChanges) await printPending(session, change);
  }
  await printAddon(session, responded);
  await printExpiry(session, responded);
  if (flags.config === true) for (const { node } of responded) await printConfig(session, node);
}

async function printAddon(session: Session, responded: readonly EndpointStatus[]): Promise<void> {
  const partsOf = ({ node }: EndpointStatus) => node.native?.join(" and ");
  for (const parts of new Set(responded.map(partsOf))) {
    if (parts === undefined) continue;
    const group = responded.filter((one) => partsOf(one) === parts);
    const names = group.map(({ node }) => node.name).join(", ");
    await session.printLine(`native add-on: ${parts || "not in use"} (${names})`);
  }
}

/** Of the nodes that responded, the one whose certificate expires first. */
async function printExpiry(session: Session, responded: readonly EndpointStatus[]): Promise<void> {
  const [first] = responded
    .flatMap(({ node: { name, certificateNotAfter: at } }) =>
      at === undefined ? [] : { name, at },
    )
    .sort((a, b) => a.at.localeCompare(b.at));
  if (first === undefined) return;
  await session.printLine(`first certificate to expire: ${first.name}, at ${first.at}`);
}

async function printPending(session: Session, pending: PendingChange): Promise<void> {
  const { change, to, awaited } = pending;
  const what = change === "sealingKey" ? `encryption key ${to}` : `feature version ${to}`;
  await session.printLine(`${what} will be used once it's available on ${awaited.join(", ")}`);
}

const statusHead = "ENDPOINT NODE ROLE REVISION KEYS BYTES VERSION".split(" ");

/** Behind a balancer, the two responses may come from different nodes: the row is about one. */
function statsOf({ cluster, node }: EndpointStatus): string[] {
  const { name, revision, keys, stateBytes, version } = node;
  const member = cluster.members.find((one) => one.name === name);
  const role = name === cluster.leader?.name ? "leader" : (member?.role ?? "-");
  return [name, role, ...[revision, keys, stateBytes].map(String), version];
}

/** The effective configuration; the node masks what is secret. */
async function printConfig(session: Session, node: NodeStatus): Promise<void> {
  await session.printLine(`\nconfiguration of ${node.name}`);
  const rows = Object.entries(node.config).map(([setting, value]) => [
    setting,
    typeof value === "string" ? value : JSON.stringify(value),
  ]);
  await session.printFields(rows);
}

async function printMembers(session: Session, cluster: ClusterStatus): Promise<void> {
  const leader = cluster.leader?.name ?? "none";
  await session.printLine(
    `cluster ${cluster.clusterId}, leader ${leader}, term ${cluster.node.term}`,
  );
  const rows = cluster.members.map((member) => [
    String(member.id),
    member.name,
    member.role,
    member.healthy === undefined ? "?" : member.healthy ? "yes" : session.paint("red", "NO"),
    member.matchIndex === undefined ? "?" : String(member.matchIndex),
    member.peerAddress,
    member.clientAddress,
  ]);
  const head = ["ID", "NAME", "ROLE", "HEALTHY", "MATCH", "PEERS", "CLIENTS"];
  await session.printTable([head, ...rows]);
}

async function members(session: Session): Promise<void> {
  const cluster = await session.withClient((client) => client.cluster());
  if (session.wantsDocuments) await session.printDocument(cluster.members);
  else await printMembers(session, cluster);
}

/** Admits a blank node and lets it join. The node itself is asked first, at its client address. */
async function addMember(session: Session, words: readonly string[]): Promise<void> {
  const [name = "", peerAddress = "", clientAddress = ""] = words;
  for (const [what, word] of Object.entries({ name, peerAddress, clientAddress })) {
    assertNamed(what, word);
  }
  const newcomer = await createClient({ ...session.clientOptions, endpoints: clientAddress });
  try {
    const { incarnation, featureVersionSupported } = await newcomer.status();
    const body = { incarnation, featureVersionSupported, name, peerAddress, clientAddress };
    const { index, ...join } = await session.withClient((client) => client.admin.addMember(body));
    await newcomer.admin.join(join);
    await session.print({ index, ...join }, `${name} joined as member ${join.nodeId}, a learner`);
  } finally {
    await newcomer.close();
  }
}

type MemberChange = "removeMember" | "promote" | "demote";

async function changeMember(
  session: Session,
  [ref = ""]: readonly string[],
  change: MemberChange,
): Promise<void> {
  const member = /^\d+$/.test(ref) ? Number(ref) : ref;
  const response = await session.withClient((client) => client.admin[change](member));
  await session.print(response, `done at log index ${response.index}`);
}

async function transferLeader(session: Session, [target]: readonly string[]): Promise<void> {
  const ref = target === undefined ? null : /^\d+$/.test(target) ? Number(target) : target;
  const response = await session.withClient((client) => client.admin.transferLeader(ref));
  await session.print(response, `the leader is ${response.leader?.name ?? "not known yet"}`);
}

async function hash(session: Session): Promise<void> {
  const outcomes = await atEach(session, (client) => client.hash());
  throwWhenAllFailed(outcomes);
  const documents = outcomes.map(({ endpoint, result }) =>
    result.status === "fulfilled"
      ? { endpoint, ...result.value }
      : { endpoint, error: messageOf(result.reason) },
  );
  if (session.wantsDocuments) {
    await session.printDocument(documents);
  } else {
    const rows = documents.map((document) =>
      "hash" in document
        ? [
            document.endpoint,
            document.hash,
            ...[document.appliedIndex, document.revision].map(String),
          ]
        : [document.endpoint, "-", document.error],
    );
    await session.printTable([["ENDPOINT", "HASH", "APPLIED", "REVISION"], ...rows]);
    if (rows.length === 1) {
      await session.note("this is only one node; to compare nodes, name them all in --endpoints");
    }
  }
  throwWhenAnyFailed(outcomes);
}

function addMemberCommands(program: Command, streams: CliStreams): void {
  const group = program
    .command("members")
    .description("list, add and remove members")
    .action(actionOf(streams, members));
  group.command("list").description("show the members").action(actionOf(streams, members));
  group
    .command("add <name> <peer-address> <client-address>")
    .description("add an empty node as a learner; it becomes a voter once it has caught up")
    .action(actionOf(streams, addMember));
  const changes = [
    ["remove", "removeMember", "remove a member"],
    ["promote", "promote", "promote a learner to a voter"],
    ["demote", "demote", "demote a voter to a learner"],
  ] as const;
  for (const [name, change, description] of changes) {
    group
      .command(`${name} <id-or-name>`)
      .description(description)
      .action(actionOf(streams, (session, words) => changeMember(session, words, change)));
  }
}

export function addClusterCommands(program: Command, streams: CliStreams): void {
  program
    .command("status")
    .description("show every endpoint, its node, and the members")
    .option("--config", "also each node's effective configuration, secrets masked")
    .action(actionOf(streams, status));
  addMemberCommands(program, streams);
  program
    .command("leader")
    .description("manage the leadership")
    .command("transfer [id-or-name]")
    .description("transfer leadership to a voter, or to the most advanced one")
    .action(actionOf(streams, transferLeader));
  program
    .command("hash")
    .description("show the state hash of every endpoint; hashes at the same index must be equal")
    .action(actionOf(streams, hash));
}
