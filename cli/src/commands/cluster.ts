/** `kv status`, `kv members`, `kv leader` and `kv hash`: inspect and manage the cluster. */

import type { KVStoreClient, MemberRef, ShardOptions } from "@kvcluster/client";
import { KVClientError } from "@kvcluster/client/internal";
import type { ClusterHistory, ClusterStatus, NodeStatus, PendingChange } from "@kvcluster/protocol";
import type { Command } from "commander";
import { UsageError } from "../exit-codes.ts";
import { actionOf, createClient, type Session } from "../session.ts";
import { assertNamed } from "../settings.ts";
import type { CliStreams } from "../streams.ts";
import { atEachShard, givenShard, isSharded, SHARD_OPTION, shardOf } from "./shard-choice.ts";

/** Runs a task against each endpoint separately, and returns each result or error. */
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

/** Throws the first endpoint error. Called after the other endpoints' results were printed. */
function throwWhenAnyFailed(outcomes: Outcomes): void {
  const failed = outcomes.find(({ result }) => result.status === "rejected");
  if (failed?.result.status === "rejected") throw failed.result.reason;
}

/** Throws if every endpoint failed, because there is nothing to print then. */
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

/** Fetches the node and cluster status of the same shard, even behind a load balancer. */
export async function fetchStatus(
  client: KVStoreClient,
  options: ShardOptions = {},
): Promise<EndpointStatus> {
  const cluster = await client.cluster(options);
  const node = await client.status(options);
  const { shard } = cluster;
  if (shard === undefined || shard === node.shard) return { cluster, node };
  return { cluster, node: await client.status({ shard }) };
}

interface Overview extends EndpointStatus {
  /** The status that each member has reported to the queried node. */
  readonly report: ClusterHistory;
  /** The reason why the members' reports are missing. */
  readonly problem?: string;
}

async function fetchOverview(client: KVStoreClient, options: ShardOptions = {}): Promise<Overview> {
  const status = await fetchStatus(client, options);
  const { shard } = status.cluster;
  const latest = { sinceMs: Date.now(), ...(shard === undefined ? {} : { shard }) };
  try {
    return { ...status, report: await client.admin.history(latest) };
  } catch (error) {
    if (!(error instanceof KVClientError)) throw error;
    return { ...status, report: { members: [], silent: [] }, problem: error.message };
  }
}

function valuesOf<T>(outcomes: readonly { result: PromiseSettledResult<T> }[]): readonly T[] {
  return outcomes.flatMap(({ result }) => (result.status === "fulfilled" ? [result.value] : []));
}

interface StatusFlags {
  readonly config?: boolean;
}

async function status(
  session: Session,
  _words: readonly string[],
  flags: StatusFlags,
): Promise<void> {
  const outcomes = await atEach(session, fetchOverview);
  throwWhenAllFailed(outcomes);
  const responded = valuesOf(outcomes);
  const hasShards = responded.some(({ cluster }) => cluster.shard !== undefined);
  const shards = hasShards ? await atEachShard(session, fetchOverview) : [];
  if (session.wantsDocuments) {
    const documents = outcomes.map(({ endpoint, result }) =>
      result.status === "fulfilled"
        ? { endpoint, ...result.value }
        : { endpoint, error: messageOf(result.reason) },
    );
    await session.printDocument(documents);
  } else {
    for (const { result } of shards) {
      if (result.status === "fulfilled") await printCluster(session, [result.value]);
      else await session.printLine(`${messageOf(result.reason)}\n`);
    }
    if (!hasShards) await printCluster(session, responded);
    for (const { endpoint, result } of outcomes) {
      if (result.status === "rejected")
        await session.printLine(`${endpoint}: ${messageOf(result.reason)}`);
    }
    await printNodes(session, responded, flags);
  }
  throwWhenAnyFailed([...outcomes, ...shards]);
  if (!hasShards) assertLeader("the cluster", responded);
  for (const one of valuesOf(shards)) assertLeader(`shard ${one.cluster.shard}`, [one]);
}

function assertLeader(what: string, responded: readonly EndpointStatus[]): void {
  if (responded.some(({ cluster }) => cluster.leader !== null)) return;
  throw new KVClientError("NO_LEADER", { message: `${what} has no leader`, retryable: true });
}

async function printCluster(session: Session, responded: readonly Overview[]): Promise<void> {
  // Prefers the leader's response, because it knows each member's health and progress.
  const best = responded.find(({ cluster }) => cluster.node.role === "leader") ?? responded[0];
  if (best === undefined) return;
  await session.printLine(headingOf(best.cluster));
  await session.printLine(
    `revision ${best.node.revision}, compacted up to ${best.node.compactRevision}`,
  );
  await printStates(session, best);
  if (best.problem) await session.printLine(`no details of the members: ${best.problem}`);
  for (const { name, why } of best.report.silent)
    await session.printLine(`${name} didn't respond: ${why}`);
  const alarms = responded.flatMap(({ node }) => node.alarms ?? []);
  for (const text of new Set(alarms.map(({ code, message }) => `${code}: ${message}`)))
    await session.printLine(text);
  if (best.report.silent.length > 0) await session.printLine("kv check says what to do");
  for (const change of best.node.pendingChanges) await printPending(session, change);
  await session.printLine("");
}

async function printNodes(
  session: Session,
  responded: readonly EndpointStatus[],
  flags: StatusFlags,
): Promise<void> {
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

/** Prints the earliest certificate expiry among the nodes that responded. */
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

/** Prints each member's state and lag: the committed entries that it hasn't applied yet. */
async function printStates(session: Session, { cluster, report }: Overview): Promise<void> {
  const { formatBytes } = await import("@kvcluster/client/health");
  const rows = cluster.members.map(({ name, role: given, healthy }) => {
    const role = name === cluster.leader?.name ? "leader" : given;
    const own = report.members.find((one) => one.name === name);
    if (own === undefined) {
      const isDown = healthy === false || report.silent.some((one) => one.name === name);
      return [
        name,
        role,
        isDown ? session.paint("red", "unreachable") : healthy ? "connected" : "?",
      ];
    }
    const state = healthy === false ? "disconnected" : own.phase;
    return [
      ...[name, role, state === "serving" ? state : session.paint("red", state)],
      String(Math.max(0, cluster.node.commitIndex - own.appliedIndex)),
      own.keys.toLocaleString("en"),
      formatBytes(own.stateBytes),
      own.volume === null ? "?" : formatBytes(own.volume.freeBytes),
      own.version,
    ];
  });
  await session.printTable(["NAME ROLE STATE LAG KEYS SIZE FREE VERSION".split(" "), ...rows]);
}

/** Prints a node's effective configuration. The node masks the secrets in it. */
async function printConfig(session: Session, node: NodeStatus): Promise<void> {
  await session.printLine(`\nconfiguration of ${node.name}`);
  const rows = Object.entries(node.config).map(([setting, value]) => [
    setting,
    typeof value === "string" ? value : JSON.stringify(value),
  ]);
  await session.printFields(rows);
}

function headingOf(cluster: ClusterStatus): string {
  const leader = cluster.leader?.name ?? "none";
  const shard = cluster.shard === undefined ? "" : `shard ${cluster.shard}, `;
  return `${shard}cluster ${cluster.clusterId}, leader ${leader}, term ${cluster.node.term}`;
}

async function printMembers(session: Session, cluster: ClusterStatus): Promise<void> {
  await session.printLine(headingOf(cluster));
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
  const given = givenShard(session);
  const first = await session.withClient((client) => client.cluster(given ?? {}));
  const isComplete = given !== null || first.shard === undefined;
  const shards = isComplete ? [] : await atEachShard(session, (client, at) => client.cluster(at));
  const clusters = isComplete ? [first] : valuesOf(shards);
  if (session.wantsDocuments) {
    await session.printDocument(
      clusters.flatMap(({ members, shard }) =>
        shard === undefined ? members : members.map((member) => ({ ...member, shard })),
      ),
    );
  } else {
    for (const cluster of clusters) await printMembers(session, cluster);
  }
  throwWhenAnyFailed(shards);
}

/** Adds an empty node: reads its identity, registers it as a member, and tells it to join. */
async function addMember(session: Session, words: readonly string[]): Promise<void> {
  const [name = "", peerAddress = "", clientAddress = ""] = words;
  for (const [what, word] of Object.entries({ name, peerAddress, clientAddress })) {
    assertNamed(what, word);
  }
  const given = givenShard(session);
  const newcomer = await createClient({ ...session.clientOptions, endpoints: clientAddress });
  try {
    const { incarnation, featureVersionSupported, shard } = await newcomer.status();
    const body = { incarnation, featureVersionSupported, name, peerAddress, clientAddress };
    const { index, ...join } = await session.withClient(async (client) => {
      // The node's `sharding.shard` setting must match the shard that it's added to.
      if (
        given === null ? shard === undefined && (await isSharded(client)) : given.shard !== shard
      ) {
        throw new UsageError(
          `${name} needs the setting sharding.shard=${given?.shard ?? "NUMBER"}`,
        );
      }
      return await client.admin.addMember(body, shard === undefined ? {} : { shard });
    });
    await newcomer.admin.join(join);
    const text = `${name} joined as a learner${inShard(shard)}`;
    await session.print({ index, ...join }, text);
  } finally {
    await newcomer.close();
  }
}

function inShard(shard: number | undefined): string {
  return shard === undefined ? "" : ` of shard ${shard}`;
}

/** Parses a member's ID or name. The client validates names, as the schemas are slow to load. */
function parseMember(text: string): MemberRef {
  if (/^\d+$/.test(text)) return Number(text);
  if (/^\w[\w.-]*$/.test(text)) return text;
  throw new UsageError(`expected a member's ID or name, got ${JSON.stringify(text)}`);
}

type MemberChange = "removeMember" | "promote" | "demote";

async function changeMember(
  session: Session,
  [ref = ""]: readonly string[],
  change: MemberChange,
): Promise<void> {
  const member = parseMember(ref);
  const response = await session.withClient(async (client) => {
    const at = givenShard(session) ?? (await shardOf(client, member));
    return { ...(await client.admin[change](member, at)), ...at };
  });
  await session.print(response, `done at log index ${response.index}${inShard(response.shard)}`);
}

async function transferLeader(session: Session, [target]: readonly string[]): Promise<void> {
  const ref = target === undefined ? null : parseMember(target);
  const response = await session.withClient(async (client) => {
    const at = givenShard(session) ?? (await shardOf(client, ref));
    return { ...(await client.admin.transferLeader(ref, at)), ...at };
  });
  const leader = response.leader?.name ?? "not known yet";
  await session.print(response, `the leader${inShard(response.shard)} is ${leader}`);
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
    .option(...SHARD_OPTION)
    .action(actionOf(streams, members));
  group
    .command("list")
    .description("show the members")
    .option(...SHARD_OPTION)
    .action(actionOf(streams, members));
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
      .option(...SHARD_OPTION)
      .action(actionOf(streams, (session, words) => changeMember(session, words, change)));
  }
}

export function addClusterCommands(program: Command, streams: CliStreams): void {
  program
    .command("status")
    .description("show every member: its state, its lag in log entries, and its sizes")
    .option("--config", "also each node's effective configuration, secrets masked")
    .action(actionOf(streams, status));
  addMemberCommands(program, streams);
  program
    .command("leader")
    .description("manage the leadership")
    .command("transfer [id-or-name]")
    .description("transfer leadership to a voter, or to the most advanced one")
    .option(...SHARD_OPTION)
    .action(actionOf(streams, transferLeader));
  program
    .command("hash")
    .description("show the state hash of every endpoint; hashes at the same index must be equal")
    .action(actionOf(streams, hash));
}
