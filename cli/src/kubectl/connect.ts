/**
 * Finds a KVCluster by its name and connects to its nodes. The credentials stay in memory: the
 * administrators' Secret, or a token that the API server issues for a service account.
 */
import type { Auth, ClientLimits, TlsSettings } from "@kvcluster/client";
import { KVClientError, withoutLineBreak } from "@kvcluster/client/internal";
import { NotFoundError } from "../exit-codes.ts";
import { assertNamed, type ReachedCluster } from "../settings.ts";
import type { CliStreams } from "../streams.ts";
import { Kubectl, type KubeFlags } from "./kubectl.ts";
import { getCluster, getStore, type KVCluster, type Shard } from "./kvcluster.ts";
import type { PodForwards } from "./port-forward.ts";

export interface PluginFlags extends KubeFlags {
  readonly serviceAccount?: string;
}

/** What the commands of the plugin work with. */
export interface PluginParts {
  readonly streams: CliStreams;
  readonly forwards: PodForwards;
}

export const NODE_PORT = 5000;
/** A connection needs a process and the API server. An unreachable pod fails within seconds. */
const limits: Partial<ClientLimits> = {
  ...{ timeoutMs: 30_000, readAttemptTimeoutMs: 15_000, probeTimeoutMs: 5_000 },
  attemptsMax: 8,
};
/** `sub` of the tokens, for the nodes' logs. */
const USER = "kubectl-kv";
/** Any node serves any key, and each pod in use costs a process. The second shard is a fallback. */
const ENTRY_SHARDS_MAX = 2;
/** The client's limit. */
const ENDPOINTS_MAX = 64;

export interface FoundCluster {
  /** The one that was named, with the settings of its store. */
  readonly cluster: KVCluster;
  /** All shards of its store. */
  readonly shards: readonly Shard[];
  /** Pinned to a context and a namespace, because the kubeconfig may change in the meantime. */
  readonly flags: PluginFlags;
  readonly kubectl: Kubectl;
}

/** @throws NotFoundError naming those that exist */
export async function findCluster(
  name: string,
  given: PluginFlags,
  streams: CliStreams,
): Promise<FoundCluster> {
  // Without a name, kubectl would list them all.
  assertNamed("the name of the KVCluster", name);
  const current = (): Promise<string> =>
    new Kubectl(given, streams).run("config", "current-context").catch(() => "");
  const context = given.context ?? (await current()).trim();
  // In a pod, there is none.
  const there = context === "" ? given : { ...given, context };
  const found = await getCluster(new Kubectl(there, streams), name);
  const flags = { ...there, namespace: found.namespace };
  const kubectl = new Kubectl(flags, streams);
  const { parent, shards } = await getStore(kubectl, found);
  const pods = shards.flatMap((shard) => (shard.isJoined ? shard.pods : []));
  const hasTls = parent.hasTls && !(parent.isChanging && (await acceptsPlainHttp(kubectl, pods)));
  const { audience, pausedBy } = parent;
  return { cluster: { ...found, hasTls, audience, pausedBy }, shards, flags, kubectl };
}

/** The pods that requests go to: those of available shards, the named one first. */
export function entryPods({ cluster, shards }: FoundCluster): readonly string[] {
  const joined = shards.filter(({ isJoined, pods }) => isJoined && pods.length > 0);
  const available = joined.filter(({ isAvailable }) => isAvailable);
  return (available.length > 0 ? available : joined)
    .toSorted((a, b) => Number(b.name === cluster.name) - Number(a.name === cluster.name))
    .slice(0, ENTRY_SHARDS_MAX)
    .flatMap(({ pods }) => pods);
}

/** The pods of a command that reports on each node: all for a parent, its own for a shard. */
export function reportedPods({ cluster, shards }: FoundCluster): readonly string[] {
  if (cluster.shard > 0) return cluster.pods;
  const joined = shards.filter(({ isJoined }) => isJoined);
  return joined.flatMap(({ pods }) => pods.slice(0, Math.floor(ENDPOINTS_MAX / joined.length)));
}

/**
 * While a store changes over, some of its pods still understand only what they did before, and all
 * of them understand that. The operator marks pods that take nothing but TLS.
 */
async function acceptsPlainHttp(kubectl: Kubectl, pods: readonly string[]): Promise<boolean> {
  if (pods.length === 0) return true;
  const output = "--output=jsonpath={..annotations.kvcluster\\.io/scheme}";
  const schemes = await kubectl.run("get", "pods", ...pods, "--ignore-not-found", output);
  return !schemes.includes("https");
}

/** Kubernetes gives a token for an hour. A lock, a watch and the console may last longer. */
const TOKEN_MS = 600_000;

/** @throws if there isn't even a first token */
export async function keepFresh(ask: () => Promise<string>): Promise<() => Promise<string>> {
  let token = await ask();
  let askedAtMs = Date.now();
  return async () => {
    if (Date.now() - askedAtMs < TOKEN_MS) return token;
    askedAtMs = Date.now();
    // The old token outlasts a typical outage of the API server.
    token = await ask().catch(() => token);
    return token;
  };
}

/** Never on disk and never in an argument. */
export async function findAuth(
  kubectl: Kubectl,
  cluster: KVCluster,
  { serviceAccount }: PluginFlags,
): Promise<Auth> {
  assertNamed("--service-account", serviceAccount);
  if (serviceAccount !== undefined) {
    const args = ["create", "token", serviceAccount, `--audience=${cluster.audience}`];
    const ask = (): Promise<string> => kubectl.run(...args).catch(explain(TOKEN_ADVICE));
    return { getToken: await keepFresh(ask) };
  }
  const secret = `${cluster.store}-auth`;
  const document = await kubectl.get("secret", secret).catch(explain(SECRET_ADVICE));
  const encoded: unknown = Object(document).data?.["jwt-secret"];
  if (typeof encoded !== "string") throw new Error(`the Secret ${secret} has no jwt-secret`);
  return {
    secret: withoutLineBreak(Buffer.from(encoded, "base64")),
    user: USER,
    grants: [{ prefix: "", verbs: ["read", "write", "admin"] }],
  };
}

const TOKEN_ADVICE =
  "--service-account needs the right to create serviceaccounts/token for this account.";
const SECRET_ADVICE =
  "Anyone who can read this Secret administers the store. Without it, --service-account " +
  "NAME uses the rights that spec.auth.policies gives to a service account.";

const TLS_ADVICE = "A store with TLS requires the right to get this ConfigMap.";

function explain(advice: string) {
  return (error: unknown) => {
    // The exit code for what doesn't exist is about the key that was asked for.
    if (error instanceof NotFoundError) throw new Error(error.message, { cause: error });
    if (!(error instanceof KVClientError) || error.code !== "FORBIDDEN") throw error;
    throw new KVClientError("FORBIDDEN", { message: `${error.message}\n${advice}`, cause: error });
  };
}

/** The CA that the nodes' certificates are from; nothing for plain HTTP. */
export async function findTls(
  kubectl: Kubectl,
  { store, hasTls }: KVCluster,
): Promise<TlsSettings> {
  if (!hasTls) return {};
  const configMap = `${store}-ca`;
  const document = await kubectl.get("configmap", configMap).catch(explain(TLS_ADVICE));
  const ca: unknown = Object(document).data?.["ca.crt"];
  if (typeof ca === "string") return { ca };
  throw new Error(`the ConfigMap ${configMap} has no ca.crt`);
}

/** As members know each other, and as their certificates name them. */
export function hostOf({ namespace }: KVCluster, pod: string): string {
  return `${pod}.${pod.replace(/-\d+$/, "")}-peers.${namespace}.svc`;
}

/** The members' addresses are those that they have for each other, through a tunnel. */
export async function connectToPods(
  { cluster, flags, kubectl }: FoundCluster,
  pods: readonly string[],
  { forwards }: PluginParts,
): Promise<ReachedCluster> {
  // Questions name the store, because a deletion through one shard affects all of them.
  const { store: name, namespace, hasTls } = cluster;
  const opening = openAny({ ...cluster, pods }, (pod) => forwards.open(kubectl, pod, NODE_PORT));
  // If both fail, the first says more.
  opening.catch(() => {});
  const auth = await findAuth(kubectl, cluster, flags);
  const tls = await findTls(kubectl, cluster);
  await opening;
  const ofContext = flags.context === undefined ? "" : ` of ${flags.context}`;
  return {
    // There may be others of this name in other contexts.
    name: `the KVCluster ${namespace}/${name}${ofContext}`,
    shortName: `${namespace}/${name}`,
    options: {
      endpoints: pods.map(
        (pod) => `${hasTls ? "https" : "http"}://${hostOf(cluster, pod)}:${NODE_PORT}`,
      ),
      ...{ auth, tls },
      connect: (host, port) => forwards.connect(kubectl, host.split(".")[0] ?? "", port),
      limits,
    },
  };
}

/** One reachable pod is enough. If there is none, the first error is reported. */
export async function openAny<T>(
  { name, namespace, pods }: KVCluster,
  open: (pod: string) => Promise<T>,
): Promise<T> {
  let first: unknown = null;
  for (const pod of pods) {
    try {
      return await open(pod);
    } catch (error) {
      first ??= error;
    }
  }
  if (first instanceof KVClientError) throw first;
  if (first !== null) {
    const message = first instanceof Error ? first.message : String(first);
    throw new KVClientError("UNREACHABLE", { message, cause: first, retryable: true });
  }
  const advice = `kubectl describe kvcluster ${name} --namespace=${namespace}`;
  throw new Error(`${name} has no members yet: ${advice}`);
}
