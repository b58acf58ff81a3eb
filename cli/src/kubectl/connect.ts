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

/** The dependencies that the commands of `kubectl kv` share. */
export interface PluginParts {
  readonly streams: CliStreams;
  readonly forwards: PodForwards;
}

export const NODE_PORT = 5000;
/** Client limits for port forwarding, which is slow to connect. A dead pod fails in seconds. */
const limits: Partial<ClientLimits> = {
  ...{ timeoutMs: 30_000, readAttemptTimeoutMs: 15_000, probeTimeoutMs: 5_000 },
  attemptsMax: 8,
};
/** The `sub` claim of the plugin's tokens, which appears in the nodes' logs. */
const USER = "kubectl-kv";
/** Maximum number of shards to connect to, because each pod needs a `kubectl port-forward`. */
const ENTRY_SHARDS_MAX = 2;
/** Maximum number of endpoints that the client library accepts. */
const ENDPOINTS_MAX = 64;

export interface FoundCluster {
  /** The KVCluster that the user named, with the settings of its store. */
  readonly cluster: KVCluster;
  /** All shards of the store that the KVCluster belongs to. */
  readonly shards: readonly Shard[];
  /** The flags, pinned to a context and a namespace in case the kubeconfig changes. */
  readonly flags: PluginFlags;
  readonly kubectl: Kubectl;
}

/**
 * Finds a KVCluster and its shards.
 * @throws NotFoundError that lists the existing ones
 */
export async function findCluster(
  name: string,
  given: PluginFlags,
  streams: CliStreams,
): Promise<FoundCluster> {
  // Reject an empty name, because kubectl would then list all KVClusters.
  assertNamed("the name of the KVCluster", name);
  const current = (): Promise<string> =>
    new Kubectl(given, streams).run("config", "current-context").catch(() => "");
  const context = given.context ?? (await current()).trim();
  // Pin kubectl to its current context, if any. Inside a pod, there is no current context.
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

/** Returns the available shards' pods, starting with those of the shard that the user named. */
export function entryPods({ cluster, shards }: FoundCluster): readonly string[] {
  const joined = shards.filter(({ isJoined, pods }) => isJoined && pods.length > 0);
  const available = joined.filter(({ isAvailable }) => isAvailable);
  return (available.length > 0 ? available : joined)
    .toSorted((a, b) => Number(b.name === cluster.name) - Number(a.name === cluster.name))
    .slice(0, ENTRY_SHARDS_MAX)
    .flatMap(({ pods }) => pods);
}

/** Returns the pods to report on: one shard's if the user named a shard, else all shards'. */
export function reportedPods({ cluster, shards }: FoundCluster): readonly string[] {
  if (cluster.shard > 0) return cluster.pods;
  const joined = shards.filter(({ isJoined }) => isJoined);
  return joined.flatMap(({ pods }) => pods.slice(0, Math.floor(ENDPOINTS_MAX / joined.length)));
}

/**
 * Reports whether all pods accept plain HTTP. While TLS is turned on or off, all pods still accept
 * the previous scheme. The operator annotates the pods that accept only TLS.
 */
async function acceptsPlainHttp(kubectl: Kubectl, pods: readonly string[]): Promise<boolean> {
  if (pods.length === 0) return true;
  const output = "--output=jsonpath={..annotations.kvcluster\\.io/scheme}";
  const schemes = await kubectl.run("get", "pods", ...pods, "--ignore-not-found", output);
  return !schemes.includes("https");
}

/** How often a token is replaced. It lasts an hour, and a lock or a watch may last longer. */
const TOKEN_MS = 600_000;

/**
 * Returns a getter that renews its auth token periodically.
 * @throws if the first fetch fails
 */
export async function keepFresh(ask: () => Promise<string>): Promise<() => Promise<string>> {
  let token = await ask();
  let askedAtMs = Date.now();
  return async () => {
    if (Date.now() - askedAtMs < TOKEN_MS) return token;
    askedAtMs = Date.now();
    // If the renewal fails, the old token is kept. It outlasts a typical API server outage.
    token = await ask().catch(() => token);
    return token;
  };
}

/** Gets the store's credentials. They're never written to disk or passed as an argument. */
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
    // Rethrow "not found" as a plain error, as its exit code would mean a missing key in the store.
    if (error instanceof NotFoundError) throw new Error(error.message, { cause: error });
    if (!(error instanceof KVClientError) || error.code !== "FORBIDDEN") throw error;
    throw new KVClientError("FORBIDDEN", { message: `${error.message}\n${advice}`, cause: error });
  };
}

/** Returns the CA of the nodes' certificates, or nothing for plain HTTP. */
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

/** Returns a pod's DNS name, which the other members and its certificate use. */
export function hostOf({ namespace }: KVCluster, pod: string): string {
  return `${pod}.${pod.replace(/-\d+$/, "")}-peers.${namespace}.svc`;
}

/** Connects to pods through port forwarding, under the host names that the members use. */
export async function connectToPods(
  { cluster, flags, kubectl }: FoundCluster,
  pods: readonly string[],
  { forwards }: PluginParts,
): Promise<ReachedCluster> {
  // Use the whole store's name in prompts, as a delete through one shard affects all shards.
  const { store: name, namespace, hasTls } = cluster;
  const opening = openAny({ ...cluster, pods }, (pod) => forwards.open(kubectl, pod, NODE_PORT));
  // Ignore a connection error for now, so that missing credentials are reported first.
  opening.catch(() => {});
  const auth = await findAuth(kubectl, cluster, flags);
  const tls = await findTls(kubectl, cluster);
  await opening;
  const ofContext = flags.context === undefined ? "" : ` of ${flags.context}`;
  return {
    // Include the kubectl context in the name, as other contexts may have a KVCluster so named.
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

/** Opens a connection to any reachable pod. If there is none, throws the first error. */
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
