/**
 * `kubectl kv support-bundle`: collects diagnostics in one file and redacts secrets. It lists what
 * it couldn't collect instead of failing, because the cluster is usually unhealthy.
 */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, open, rm, writeFile } from "node:fs/promises";
import { get } from "node:http";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import type { Auth, KVStoreClient } from "@kvcluster/client";
import type { Command } from "commander";
import { messageOf } from "../commands/cluster.ts";
import { withStops } from "../commands/lock.ts";
import { version } from "../installed.ts";
import { toYaml } from "../output/yaml.ts";
import { actionOf, createClient, type Session } from "../session.ts";
import type { ReachedCluster } from "../settings.ts";
import { connectToPods, findAuth, findCluster, type PluginParts } from "./connect.ts";
import type { Kubectl } from "./kubectl.ts";
import type { KVCluster } from "./kvcluster.ts";
import { redactObject, redactText } from "./redaction.ts";

/** Maximum number of log lines per container. The newest lines are kept. */
const LOG_LINES_MAX = 50_000;
/** Maximum size of a container's log. It's large, because kubectl cuts off the newest lines. */
const LOG_BYTES_MAX = 134_217_728;
/** Time limit for downloading a whole log, even over a slow connection. */
const LOG_SECONDS_MAX = 240;
const METRICS_PORT = 8000;
const PROFILE_MS = 2000;
const METRICS_MS_MAX = 10_000;

const kinds = [
  "statefulsets",
  "pods",
  "persistentvolumeclaims",
  "services",
  "configmaps",
  "poddisruptionbudgets",
  "networkpolicies",
];

/** A function that collects the contents of one file of the bundle. */
type Contents = () => Promise<unknown>;

interface Collection {
  readonly kubectl: Kubectl;
  readonly cluster: KVCluster;
  /** The KVCluster names of all shards, including those being recreated or removed. */
  readonly names: readonly string[];
  /** The members of all shards. */
  readonly members: readonly string[];
  /** The names of all pods, including non-members such as those of a store that doesn't start. */
  readonly pods: readonly string[];
  readonly forwards: PluginParts["forwards"];
}

function selectorOf(names: readonly string[]): string {
  return `--selector=kvcluster.io/cluster in (${names.join()})`;
}

async function podsOf(kubectl: Kubectl, names: readonly string[]): Promise<readonly string[]> {
  const args = ["get", "pods", selectorOf(names), "--output=name"];
  const found = await kubectl.run(...args).catch(() => "");
  return [...found.matchAll(/^pod\/([\w.-]+)$/gm)].flatMap(([, name]) => name ?? []);
}

function objectsOf({ kubectl, cluster, names }: Collection): Record<string, Contents> {
  const { store: name } = cluster;
  const selector = selectorOf(names);
  return {
    ...Object.fromEntries(
      names.map((one) => [
        one === name ? "kvcluster.yaml" : `shards/${one}.yaml`,
        () => kubectl.get("kvclusters.kvcluster.io", one),
      ]),
    ),
    "kvrestores.yaml": async () => {
      const { items } = Object(await kubectl.get("kvrestores.kvcluster.io"));
      return [items].flat().filter((restore) => names.includes(Object(restore).spec?.cluster));
    },
    "events.yaml": async () => {
      const { items } = Object(await kubectl.get("events", "--sort-by=.lastTimestamp"));
      return [items].flat().filter((event) => isAbout(Object(event).involvedObject?.name, name));
    },
    ...Object.fromEntries(
      kinds.map((kind) => [`objects/${kind}.yaml`, () => kubectl.get(kind, selector)]),
    ),
    "kubernetes-version.yaml": async () =>
      JSON.parse(await kubectl.run("version", "--output=json")),
  };
}

/** Reports whether a pod, claim or other object belongs to a cluster, judging by its name. */
export function isAbout(object: unknown, cluster: string): boolean {
  return [object, `${object}`.replace(/^data\d*-/, "")].some(
    (name) => name === cluster || `${name}`.startsWith(`${cluster}-`),
  );
}

const logLimits = [
  "--all-containers",
  // Keeps a container without a log, such as one that hasn't started, from failing the call.
  "--ignore-errors",
  "--timestamps",
  `--tail=${LOG_LINES_MAX}`,
  `--limit-bytes=${LOG_BYTES_MAX}`,
  `--request-timeout=${LOG_SECONDS_MAX}s`,
];

function logsOf({ kubectl, pods }: Collection): Record<string, Contents> {
  const logs = (pod: string, ...more: readonly string[]): Contents => {
    return () => kubectl.run("logs", pod, ...logLimits, ...more);
  };
  return Object.fromEntries(
    pods.flatMap((pod) => [
      [`logs/${pod}.log`, logs(pod)],
      [`logs/${pod}.before-its-last-restart.log`, logs(pod, "--previous")],
    ]),
  );
}

/** Collects the operator's logs, searching all namespaces for its pods. */
async function operatorLogs({ kubectl }: Collection): Promise<string> {
  const selector = "--selector=app.kubernetes.io/name=kvcluster-operator";
  const { items } = Object(await kubectl.get("pods", "--all-namespaces", selector));
  const logs: string[] = [];
  for (const pod of [items].flat()) {
    const { name, namespace } = Object(pod).metadata;
    const log = await kubectl.run("logs", name, `--namespace=${namespace}`, ...logLimits);
    logs.push(`# ${namespace}/${name}\n${log}`);
  }
  return logs.join("\n");
}

async function readMetrics({ kubectl, forwards }: Collection, pod: string): Promise<string> {
  const socket = await forwards.connect(kubectl, pod, METRICS_PORT);
  return await new Promise((resolve, reject) => {
    const signal = AbortSignal.timeout(METRICS_MS_MAX);
    get({ path: "/metrics", createConnection: () => socket, signal }, (response) => {
      text(response).then(resolve, reject);
    }).once("error", reject);
  });
}

/**
 * Lists the support bundle's per-node files.
 * @param reached a connection or its error
 */
function nodesOf(
  collection: Collection,
  reached: ReachedCluster | Error,
): Record<string, Contents> {
  const ask = (at: number, task: (client: KVStoreClient) => Promise<unknown>) => async () => {
    if (reached instanceof Error) throw reached;
    const { options } = reached;
    const endpoints = [options.endpoints].flat()[at] ?? "";
    await using client = await createClient({ ...options, endpoints });
    return await task(client);
  };
  const status = async (client: KVStoreClient) => ({
    node: await client.status(),
    cluster: await client.cluster(),
  });
  const profile = (pod: string) => async (client: KVStoreClient) =>
    new TextDecoder().decode(await client.admin.profile(pod, { durationMs: PROFILE_MS }));
  return Object.fromEntries(
    collection.members.flatMap((pod, at) => [
      [`nodes/${pod}.metrics.txt`, () => readMetrics(collection, pod)],
      [`nodes/${pod}.status.yaml`, ask(at, status)],
      [`nodes/${pod}.cpuprofile`, ask(at, profile(pod))],
    ]),
  );
}

/** Returns the known secrets, in each form in which they may appear in a log. */
function secretsOf(auth: Auth | null): readonly string[] {
  if (auth === null || !("secret" in auth)) return [];
  const secret = Buffer.from(auth.secret);
  // Cuts the secret to a multiple of 3 bytes, so its base64 matches whatever bytes follow it.
  const whole = secret.subarray(0, secret.length - (secret.length % 3));
  return [secret.toString(), whole.toString("base64")];
}

interface Writing {
  readonly session: Session;
  readonly secrets: readonly string[];
  /** Fires when the user cancels. */
  readonly signal: AbortSignal;
}

/**
 * Writes the files.
 * @returns those that couldn't be collected, with the reason
 */
async function write(
  directory: string,
  files: Readonly<Record<string, Contents>>,
  { session, secrets, signal }: Writing,
): Promise<readonly string[]> {
  const missing: string[] = [];
  const stopped = once(signal, "abort");
  for (const [path, contents] of Object.entries(files)) {
    try {
      const found = await Promise.race([contents(), stopped]);
      signal.throwIfAborted();
      const plain = typeof found === "string" ? found : await toYaml(redactObject(found));
      await mkdir(dirname(join(directory, path)), { recursive: true });
      await writeFile(join(directory, path), redactText(plain, secrets));
      if (session.isTerminal && !session.wantsDocuments) await session.note(`  ${path}`);
    } catch (error) {
      signal.throwIfAborted();
      missing.push(`${path}: ${redactText(messageOf(error), secrets)}`);
    }
  }
  return missing;
}

async function makeBundle(
  session: Session,
  [named = "", given]: readonly string[],
  parts: PluginParts,
): Promise<void> {
  const found = await findCluster(named, session.flags, session.streams);
  const { cluster, shards, flags, kubectl } = found;
  const { store: name } = cluster;
  const reported = shards.flatMap(({ reports }) => reports.map((shard) => shard.name));
  const names = [...new Set([name, ...reported, named])];
  const members = shards.flatMap((shard) => shard.pods);
  const pods = [...new Set([...members, ...(await podsOf(kubectl, names))])];
  const collection = { kubectl, cluster, names, members, pods, forwards: parts.forwards };
  const reached = await connectToPods(found, members, parts).catch(
    (error: unknown) => new Error(messageOf(error), { cause: error }),
  );
  const auth =
    reached instanceof Error
      ? await findAuth(kubectl, cluster, flags).catch(() => null)
      : (reached.options.auth ?? null);
  const time = new Date().toISOString().replace(/[-:]|\.\d+/g, "");
  const title = `${name}-support-${time}`;
  const file = resolve(given ?? `${title}.tar.gz`);
  const files = {
    ...objectsOf(collection),
    ...nodesOf(collection, reached),
    ...logsOf(collection),
    "logs/operator.log": () => operatorLogs(collection),
  };
  const about = `kubectl kv ${version()}, ${cluster.namespace}/${name}, ${time}`;
  await withStops(async ({ interrupt: { signal } }) => {
    const writing = { session, secrets: secretsOf(auth), signal };
    const missing = await pack(file, title, async (directory) => {
      const lacking = await write(directory, files, writing);
      const lines = lacking.map((line) => `\n${line}`).join("");
      const readme = `${about}\n\nNot included:${lines || " nothing"}\n`;
      await writeFile(join(directory, "README.txt"), readme);
      return lacking;
    });
    await session.print({ file, missing }, `${file} is ready. Review it before you share it.`);
  });
}

/** Has a task fill a directory, and packs it into one file. Removes both on failure. */
async function pack<T>(
  file: string,
  title: string,
  fill: (directory: string) => Promise<T>,
): Promise<T> {
  // Logs show who did what, so other users must not be able to read the file.
  await (await open(file, "wx", 0o600)).close();
  const directory = await mkdtemp(join(tmpdir(), "kv-support-"));
  try {
    await mkdir(join(directory, title));
    const filled = await fill(join(directory, title));
    await promisify(execFile)("tar", ["-czf", file, "-C", directory, title]);
    return filled;
  } catch (error) {
    await rm(file, { force: true });
    throw error;
  } finally {
    await rm(directory, { recursive: true });
  }
}

export function addSupportBundleCommand(program: Command, parts: PluginParts): void {
  program
    .command("support-bundle [file]")
    .description("collect logs, objects, events, status, metrics and CPU profiles, without secrets")
    .summary("collect diagnostics in one file")
    .action(actionOf(parts.streams, (session, words) => makeBundle(session, words, parts)));
}
